"""A store that works as long as a majority of its nodes does. It uses consensus for each key.

This is CASPaxos (Rystsov, 2018): Paxos without a log. To change a key, a node asks a majority to
promise that they will ignore older ballots. The promises contain the latest accepted value. The
node applies the change to that value, and asks a majority to accept the result. A read is a change
that keeps the value. It must be accepted too, because so far, the value may be on one node only.

The interface is the same as in store.py.
"""

import argparse
import http.client
import json
import os
import random
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor, as_completed
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

PORT = 4000
TIMEOUT = 1.0  # seconds to wait for another node
ATTEMPTS = 8

options = argparse.ArgumentParser()
options.add_argument("--ip", required=True)
options.add_argument("--data", required=True)
options.add_argument("--nodes", required=True)
options = options.parse_args()

nodes = options.nodes.split(",")
me = nodes.index(options.ip)
majority = len(nodes) // 2 + 1
pool = ThreadPoolExecutor(64)


class Unknown(Exception):
    """The change may have taken effect, or may still do so."""


class Refused(Exception):
    """The change did not take effect and never will."""


# The acceptor: what this node has promised and accepted.

disk = threading.Lock()
records = {}  # key: [promised ballot, accepted ballot, accepted value]
NOTHING = [[0, 0], [0, 0], None]


def prepare(key, ballot):
    """Promises to ignore older ballots, unless it has promised a newer one. Returns the record."""
    with disk:
        promised, accepted, value = records.get(key, NOTHING)
        if ballot > promised:
            save(key, [ballot, accepted, value])
        return records[key]


def accept(key, ballot, value):
    """Accepts a value, unless it has promised a newer ballot. Returns the record."""
    with disk:
        if ballot >= records.get(key, NOTHING)[0]:
            save(key, [ballot, ballot, value])
        return records[key]


def save(key, record):
    file.write(json.dumps([key, record]) + "\n")
    file.flush()
    os.fsync(file.fileno())
    records[key] = record


# The proposer: handles the requests of clients.

rounds = defaultdict(int)  # the highest round that another node has answered with, by key
locks = defaultdict(threading.Lock)  # only one change of a key at a time, to avoid conflicts


def change(key, function):
    """Applies a function to the value of a key. Returns the old and the new value."""
    with locks[key]:
        for attempt in range(ATTEMPTS):
            # This node promises first. Its promise is on disk, so the ballot is never used again, not
            # even after a restart.
            promised = records.get(key, NOTHING)[0]
            ballot = [max(rounds[key], promised[0]) + 1, me]
            prepare(key, ballot)
            promises = send_all("/prepare", key, ballot)
            if len(promises) < majority:
                # Nothing was proposed yet, so it is safe to try again.
                time.sleep(random.random() * 0.01 * 2**attempt)
                continue
            old = max(promises, key=lambda record: record[1])[2]
            new = function(old)
            if len(send_all("/accept", key, ballot, new)) < majority:
                # Some nodes may have accepted the value, so a later ballot may still choose it.
                raise Unknown
            return old, new
    raise Refused


def send_all(path, key, ballot, *value):
    """Sends a request to all nodes. Returns the records of those that agree, at most a majority."""
    agreed = []
    calls = [pool.submit(send, node, path, [key, ballot, *value]) for node in nodes]
    for call in as_completed(calls):
        try:
            record = call.result()
        except OSError:
            continue
        if record[0] == ballot:
            agreed.append(record)
        else:
            rounds[key] = max(rounds[key], record[0][0])
        if len(agreed) == majority:
            break
    return agreed


def send(node, path, body):
    if node == options.ip:
        return ACTIONS[path](*body)
    connection = http.client.HTTPConnection(node, PORT, timeout=TIMEOUT)
    try:
        connection.request("POST", path, json.dumps(body))
        return json.loads(connection.getresponse().read())
    except (http.client.HTTPException, ValueError) as error:
        raise OSError(error) from error
    finally:
        connection.close()


ACTIONS = {"/prepare": prepare, "/accept": accept}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.serve(lambda value: value, lambda old, _: (404 if old is None else 200, old))

    def do_PUT(self):
        new = self.body()
        old = parse_qs(urlsplit(self.path).query).get("old")
        if old is None:
            return self.serve(lambda _: new, lambda *_: (204, None))
        old = json.loads(old[0])
        self.serve(
            lambda value: new if value == old else value,
            lambda found, _: (204 if found == old else 409, None),
        )

    def do_POST(self):
        self.answer(200, ACTIONS[self.path](*self.body()))

    def serve(self, function, answer_for):
        try:
            self.answer(*answer_for(*change(urlsplit(self.path).path, function)))
        except Refused:
            self.answer(503)
        except Unknown:
            self.answer(504)

    def body(self):
        return json.loads(self.rfile.read(int(self.headers["Content-Length"])))

    def answer(self, status, value=None):
        body = b"" if status == 204 else json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


file = open(os.path.join(options.data, "log.jsonl"), "a+")
os.fsync(os.open(options.data, os.O_RDONLY))  # a power cut must not lose the new file itself
file.seek(0)
*lines, incomplete = file.read().split("\n")
records.update(map(json.loads, lines))
# If the node was killed during a write, the last line is incomplete and was never confirmed.
file.truncate(os.path.getsize(file.name) - len(incomplete))
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((options.ip, PORT), Handler).serve_forever()
