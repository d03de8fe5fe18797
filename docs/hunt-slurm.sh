#!/bin/sh
# Submits a hunt to Slurm: an array job with one task per shard, and a job that merges the shards afterwards.
#   hunt-slurm.sh SHARDS TARGET [OPTIONS OF THE HUNT]
# All machines must see `quorate` and the current folder. CPUS is the number of cores per shard (1). Variables such as
# SBATCH_PARTITION, SBATCH_ACCOUNT and SBATCH_TIMELIMIT work as usual.
set -eu
# Each job is this script too, so that the arguments need no quoting.
if [ "${1:-}" = --job ]; then shift && exec "$@"; fi
[ $# -ge 2 ] || { echo "usage: $0 SHARDS TARGET [OPTIONS OF THE HUNT]" >&2 && exit 254; }
shards=$1 cpus=${CPUS:-1}
shift
quorate=$(command -v quorate) || { echo "quorate is not installed" >&2 && exit 254; }
folder=$(mktemp -d hunt-XXXXXX)

array=$(sbatch --parsable --job-name hunt --array "1-$shards" --cpus-per-task "$cpus" --output "$folder/%a.log" \
  "$0" --job "$quorate" hunt "$@" --threads "$cpus" --results "$folder" --quiet)
# Not `afterok`: a shard that finds a failure exits with 1.
merge=$(sbatch --parsable --job-name merge --dependency "afterany:${array%;*}" --output "$folder/merge.log" \
  "$0" --job "$quorate" hunt --merge "$folder" --results "$folder" --quiet)
echo "job ${merge%;*} will write the result to $folder/merge.log"
