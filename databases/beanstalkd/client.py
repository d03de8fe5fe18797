"""The client of beanstalkd, with greenstalk. An unexpected error ends it: the outcome is then unknown."""

import json
import sys

import greenstalk

host, port = sys.argv[1].split(":")
# One connection per tube.
connections = {}


def execute(f, tube, value):
    if tube not in connections:
        try:
            connections[tube] = greenstalk.Client((host, int(port)), use=tube, watch=tube)
        except OSError as error:
            return {"type": "fail", "error": str(error)}
    server = connections[tube]
    if f == "enqueue":
        server.put(str(value), ttr=10)
        return {"type": "ok", "value": value}
    if f == "redrive":
        # There are no dead letters to move back.
        return {"type": "ok", "value": None}
    try:
        job = server.reserve(timeout=0)
    except greenstalk.TimedOutError:
        return {"type": "ok", "value": None}
    except OSError as error:
        # A reserved job returns to its tube when the connection ends.
        while connections:
            connections.popitem()[1].close()
        return {"type": "fail", "error": str(error)}
    try:
        server.delete(job)
    except (OSError, greenstalk.Error) as error:
        return {"type": "info", "value": int(job.body), "error": repr(error)}
    return {"type": "ok", "value": int(job.body)}


for line in sys.stdin:
    operation = json.loads(line)
    answer = execute(operation["f"], operation["key"], operation["value"])
    print(json.dumps(answer), flush=True)
