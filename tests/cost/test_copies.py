#!/usr/bin/python3
"""Fails when a put on the etcd port copies its value or allocates memory too often.

    test_copies.py BENCH_COPIES BUILD
"""

import subprocess
import sys

COPIES_MAX = 7
ALLOCATIONS_MAX = 10


def main():
    program, build = sys.argv[1:]
    command = [program, f"--build={build}", f"--directory={build}", "--ports=etcd"]
    table = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout
    copies, allocations = map(float, table.splitlines()[-1].split("|")[2:4])
    print(f"{copies} copies (at most {COPIES_MAX}), {allocations} allocations (at most {ALLOCATIONS_MAX})")
    return int(not (1 <= copies <= COPIES_MAX and 1 <= allocations <= ALLOCATIONS_MAX))


if __name__ == "__main__":
    sys.exit(main())
