"""The service's client for Quorate: reads one operation per line, prints one answer per line."""

import json
import sys
from http.client import HTTPConnection


def send(method, path, body=None, headers={}):
    connection = HTTPConnection(sys.argv[1])
    connection.request(method, path, body, headers)
    response = connection.getresponse()
    if response.status == 409:  # many services refuse a copy while another one is in progress
        raise ConnectionRefusedError(response.reason)
    if response.status // 100 != 2:
        sys.exit(f"status {response.status}")
    return json.load(response)


def execute(f, key, amount):
    try:
        if f == "request":
            return {"type": "ok", "value": send("POST", "/charges", str(amount), {"Idempotency-Key": key})}
        return {"type": "ok", "value": len(send("GET", f"/charges/{key}"))}
    except ConnectionRefusedError as error:  # after any other error the client exits, which means "outcome unknown"
        return {"type": "fail", "error": str(error)}


for line in sys.stdin:
    operation = json.loads(line)
    print(json.dumps(execute(operation["f"], operation["key"], operation["value"])), flush=True)
