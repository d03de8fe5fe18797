"""The store's client for Quorate: reads one operation per line, prints one answer per line."""

import http.client
import json
import sys
import urllib.error
import urllib.request


def send(method, path, body=None):
    url = f"http://{sys.argv[1]}/{path}"
    body = None if body is None else json.dumps(body).encode()
    with urllib.request.urlopen(urllib.request.Request(url, body, method=method)) as reply:
        return json.loads(reply.read() or "null")


def execute(f, key, value):
    try:
        if f == "read":
            return {"type": "ok", "value": send("GET", key)}
        if f == "write":
            send("PUT", key, value)
        if f == "cas":
            send("PUT", f"{key}?old={value[0]}", value[1])
        return {"type": "ok"}
    except urllib.error.HTTPError as error:
        if f == "read" and error.code == 404:
            return {"type": "ok", "value": None}  # never written
        if error.code in (409, 503):
            return {"type": "fail", "error": error.reason}  # refused: the operation had no effect
        return {"type": "info", "error": error.reason}  # outcome unknown
    except urllib.error.URLError as error:
        refused = isinstance(error.reason, ConnectionRefusedError)
        return {"type": "fail" if refused else "info", "error": str(error.reason)}
    except (OSError, http.client.HTTPException) as error:
        return {"type": "info", "error": str(error)}  # the connection was lost


for line in sys.stdin:
    operation = json.loads(line)
    answer = execute(operation["f"], operation["key"], operation["value"])
    print(json.dumps(answer), flush=True)
