"""A service with an outbox, reduced to its two queries. Reads one operation per line, prints one answer per line."""

import json
import subprocess
import sys

url, repair = sys.argv[1:]
if repair not in ("none", "lock", "wait"):
    sys.exit(f"repair must be none, lock or wait, not {repair}")
POSITION = "txid" if repair == "wait" else "id"

# We use psql so that you need not install a driver. In your own client, call the code of your service.
psql = subprocess.Popen(["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", url], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def sql(statement):
    """Runs a statement and returns its rows. After an error the client exits, which means "outcome unknown"."""
    print(statement + ";\n\\echo done", file=psql.stdin, flush=True)
    rows = []
    for line in psql.stdout:
        if line == "done\n":
            return rows
        rows.append([int(field) for field in line.strip().split("|") if field])
    sys.exit(1)


def append(feed, value):
    """The writer: stores an event in the transaction that changes the data."""
    sql("begin")
    if repair == "lock":  # one writer at a time, so ids are in the order of commits
        sql("select pg_advisory_xact_lock(1)")
    [[position]] = sql(f"insert into outbox (feed, event) values ('{feed}', {value['event']}) returning {POSITION}")
    sql("select pg_sleep(random() / 100)")  # the rest of the transaction
    sql("commit")
    return {"position": position}


def poll(feed, after):
    """The relay: reads the events after the last one that it has seen."""
    wanted = f"feed = '{feed}' and {POSITION} > {after}"
    if repair == "wait":  # stop before the oldest transaction that is still open
        wanted += " and txid < txid_snapshot_xmin(txid_current_snapshot())"
    return sql(f"select {POSITION}, event from outbox where {wanted} order by {POSITION} limit 100")


for line in sys.stdin:
    operation = json.loads(line)
    execute = {"append": append, "poll": poll}[operation["f"]]
    print(json.dumps({"type": "ok", "value": execute(operation["key"], operation["value"])}), flush=True)
