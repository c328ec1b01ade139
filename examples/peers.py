#!/usr/bin/python3
"""Registers this program as a peer, and prints the list of peers whenever it changes.

Usage: peers.py HOST:PORT[,HOST:PORT...] ADDRESS

It needs the package python3-raftkv. It uses TLS if it finds the files of raftkvctl in $RAFTKV_TLS,
~/.config/raftkv or /etc/raftkv/client. With access control, the certificate's user needs a role with
read-write:peers/.

The key peers/ADDRESS disappears when this program or its machine stops. If the cluster is unreachable for a
while, the program registers again afterwards.
"""

import sys

try:
    import raftkv
except ModuleNotFoundError as missing:
    sys.exit(f"peers.py: {missing}; install python3-raftkv.")

TTL = 3.0  # seconds
PREFIX = "peers/"


def follow(store: raftkv.Client, address: str) -> None:
    with store.register(PREFIX + address, "", ttl=TTL), store.mirror(PREFIX) as peers:
        printed = None
        while True:
            addresses = sorted(key.removeprefix(PREFIX) for key in peers.copy())
            if addresses != printed:
                print(*addresses, flush=True)
                printed = addresses
            peers.wait()


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    try:
        with raftkv.Client(sys.argv[1]) as store:
            follow(store, sys.argv[2])
    except raftkv.Error as error:
        sys.exit(f"peers.py: {error}")


if __name__ == "__main__":
    main()
