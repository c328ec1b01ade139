"""examples/python/demo.py, written with the package raftkv. It passes no callback and retries nothing."""

import sys

import raftkv

with raftkv.Client() as store:
    match sys.argv[1:]:
        case ["get", key]:
            print(store.get(key) or sys.exit("There is no such key."))
        case ["put", key, value]:
            store.put(key, value)
        case ["watch", prefix]:
            for event in store.watch(prefix):
                line = f"delete {event.key}" if event.deleted else f"put {event.key} {event.value}"
                print(line, flush=True)
        case ["lock", name]:
            with store.lock(name, ttl=30, on_lost=raftkv.END_PROCESS) as lock:
                print(f"locked with token {lock.token}", flush=True)
                sys.stdin.readline()
