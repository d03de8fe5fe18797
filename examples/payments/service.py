"""A payment service. A request that repeats an idempotency key should get the first receipt, and not be charged.

POST /charges         with the header Idempotency-Key and an amount; returns a receipt
GET  /charges/KEY     returns the receipts of all charges that were made for a key
"""

import json
import sqlite3
import sys
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

ip, path, repair = sys.argv[1:]
if repair not in ("none", "transaction"):
    sys.exit(f"repair must be none or transaction, not {repair}")


def charge(db, key, amount):
    if repair == "transaction":  # the check, the charge and its record happen together or not at all
        db.execute("begin immediate")
    if known := db.execute("select receipt from idempotency where key = ?", [key]).fetchone():
        return f"receipt-{known[0]}"
    time.sleep(0.002)  # the fraud check
    receipt = db.execute("insert into charges (key, amount) values (?, ?)", [key, amount]).lastrowid
    db.execute("insert or ignore into idempotency values (?, ?)", [key, receipt])
    db.commit()
    return f"receipt-{receipt}"


def receipts(db, key):
    return [receipt for (receipt,) in db.execute("select receipt from charges where key = ?", [key])]


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        amount = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.answer(charge, self.headers["Idempotency-Key"], amount)

    def do_GET(self):
        self.answer(receipts, self.path.removeprefix("/charges/"))

    def answer(self, function, *arguments):
        with closing(sqlite3.connect(path)) as db:
            body = json.dumps(function(db, *arguments)).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


schema = sqlite3.connect(path)
schema.executescript("""
    pragma journal_mode = wal;
    create table if not exists charges (receipt integer primary key, key text, amount integer);
    create index if not exists charges_by_key on charges (key);
    create table if not exists idempotency (key text primary key, receipt integer);
""")
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer((ip, 4000), Handler).serve_forever()
