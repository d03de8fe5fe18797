"""The client of OpenLDAP, with ldap3. An unexpected error ends it: the outcome is then unknown."""

import json
import sys

import ldap3
from ldap3.core.exceptions import LDAPSocketOpenError

ROOT = "o=quorate"

address, elements = sys.argv[1:]
ldap = None


def connect():
    server = ldap3.Server(f"ldap://{address}", get_info=ldap3.NONE)
    return ldap3.Connection(server, f"cn=admin,{ROOT}", "quorate", auto_bind=True)


def add(key, element):
    name = f"cn={key}-{element},{ROOT}" if elements == "entries" else f"cn={key},{ROOT}"
    if ldap.add(name, "device", {"ou": key, "description": element}):
        return True
    exists = ldap.result["description"] == "entryAlreadyExists"
    return exists and ldap.modify(name, {"description": [(ldap3.MODIFY_ADD, [element])]})


def execute(f, key, value):
    global ldap
    try:
        ldap = ldap or connect()
    except LDAPSocketOpenError as error:
        return {"type": "fail", "error": str(error)}
    if f == "add":
        return {"type": "ok"} if add(key, str(value)) else {"type": "info", "error": ldap.result["description"]}
    if f != "read":
        return {"type": "fail", "error": f"this client has no {f}"}
    ldap.search(ROOT, f"(ou={key})", attributes=["description"])
    if ldap.result["description"] != "success":
        return {"type": "fail", "error": ldap.result["description"]}
    return {"type": "ok", "value": [int(v) for entry in ldap.response for v in entry["attributes"]["description"]]}


for line in sys.stdin:
    operation = json.loads(line)
    answer = execute(operation["f"], operation["key"], operation["value"])
    print(json.dumps(answer), flush=True)
