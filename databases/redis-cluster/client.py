"""The client of Redis Cluster, with redis-py. It follows redirections, but retries nothing."""

import json
import sys

from redis import VERSION
from redis.backoff import NoBackoff
from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import ClusterDownError, RedisClusterException, RedisError
from redis.retry import Retry

CAS = "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('SET', KEYS[1], ARGV[2]) end"

if VERSION < (6,):
    sys.exit("redis-py 6 or newer is needed: older versions repeat commands whose answer was lost")

hosts = sys.argv[1].split(",")
cluster = None


def connect():
    nodes = [ClusterNode(host, 6379) for host in hosts]
    return RedisCluster(startup_nodes=nodes, retry=Retry(NoBackoff(), 0), require_full_coverage=False)


def execute(f, key, value):
    if f == "read":
        return {"type": "ok", "value": json.loads(cluster.get(key) or "null")}
    if f == "write":
        cluster.set(key, value)
    if f == "cas" and not cluster.eval(CAS, 1, key, *value):
        return {"type": "fail", "error": "another value"}
    return {"type": "ok"}


for line in sys.stdin:
    operation = json.loads(line)
    is_sent = False
    try:
        cluster = cluster or connect()
        is_sent = True
        answer = execute(operation["f"], operation["key"], operation["value"])
    except (RedisError, RedisClusterException) as error:
        # A RedisClusterException may also say "refused", but about the search for nodes after a lost answer.
        is_unreachable = isinstance(error, RedisError) and "Connection refused" in str(error)
        is_refused = is_unreachable or isinstance(error, ClusterDownError)
        had_no_effect = not is_sent or is_refused or operation["f"] == "read"
        answer = {"type": "fail" if had_no_effect else "info", "error": str(error)[:200]}
    print(json.dumps(answer), flush=True)
