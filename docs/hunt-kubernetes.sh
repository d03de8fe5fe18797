#!/bin/sh
# Runs a hunt as an indexed job of Kubernetes (1.29 or later), waits for it, and merges the shards on this machine.
#   hunt-kubernetes.sh IMAGE SHARDS TARGET [OPTIONS OF THE HUNT]
# IMAGE is built from our Dockerfile, with the same version as your `quorate`. CPUS is the number of cores per shard (1).
# The results come from the logs of the pods, so the job needs no volume. This has not run on a real cluster yet.
set -eu
[ $# -ge 3 ] || { echo "usage: $0 IMAGE SHARDS TARGET [OPTIONS OF THE HUNT]" >&2 && exit 254; }
image=$1 shards=$2 cpus=${CPUS:-1}
shift 2
# A failure of `kubectl` must not look like exit code 1 of a hunt.
trap 'exit 255' EXIT

job=$(kubectl create --output 'jsonpath={.metadata.name}' --filename - <<EOF
apiVersion: batch/v1
kind: Job
metadata:
  generateName: hunt-
spec:
  completionMode: Indexed
  completions: $shards
  parallelism: $shards
  # A shard that finds a failure exits with 1. Do not repeat it, and let the others continue.
  backoffLimitPerIndex: 0
  ttlSecondsAfterFinished: 86400
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: hunt
          image: "$image"
          args: [$(printf '"%s", ' hunt "$@" --threads "$cpus" --format json)"--quiet"]
          env: [{name: QUORATE_SHARDS, value: "$shards"}]
          resources: {requests: {cpu: "$cpus"}}
EOF
)
echo "waiting for job $job" >&2
while :; do
  conditions=$(kubectl get job "$job" --output 'jsonpath={.status.conditions[?(@.status=="True")].type}')
  case " $conditions " in *" Complete "* | *" Failed "*) break ;; esac
  sleep 5
done

mkdir "$job"
pods=$(kubectl get pods --selector "job-name=$job" --output 'jsonpath={.items[*].metadata.name}')
for pod in $pods; do
  log=$job/shard-$pod.json
  # A pod that was killed or could not start has no results. The merge reports its shard as missing.
  if ! kubectl logs "$pod" >"$log" || ! grep -q '"shard"' "$log"; then cat "$log" >&2 && rm "$log"; fi
done
exec quorate hunt --merge "$job" --results "$job"
