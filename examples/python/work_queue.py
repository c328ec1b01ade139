#!/usr/bin/python3
"""A work queue: each job is done at least once, and finished exactly once.

    work_queue.py add TEXT...    adds a job for each text
    work_queue.py work           prints the text of each job, until none is left

A worker claims a job with a key on its own lease, so the job becomes free if the worker dies. A job costs two
writes: the claim, and the transaction that finishes it.
"""

import sys
import time
import uuid
from collections.abc import Callable

import raftkv

JOBS, CLAIMS = "queue/jobs/", "queue/claims/"


def add(store: raftkv.Client, text: str) -> None:
    store.put(f"{JOBS}{time.time_ns():020}-{uuid.uuid4().hex}", text)


def try_job(
    store: raftkv.Client, lease: raftkv.Lease, job: raftkv.Item, handle: Callable[[str], None]
) -> None:
    claim = CLAIMS + job.key.removeprefix(JOBS)
    is_free = [raftkv.Exists(job.key), raftkv.Missing(claim)]
    # A condition that fails in a write costs an entry in the log, and a read does not.
    if not store.transaction(only_if=is_free):
        return
    if claimed := store.transaction(only_if=is_free, then=[raftkv.Put(claim, "", lease=lease.id)]):
        handle(job.value)
        store.transaction(
            only_if=raftkv.CreateRevision(claim, "==", claimed.revision),
            then=[raftkv.Delete(job.key), raftkv.Delete(claim)],
        )


def work(store: raftkv.Client, handle: Callable[[str], None]) -> None:
    """Raises NotFound if the lease expires. Its jobs then go to other workers."""
    with store.lease() as lease:
        while jobs := store.list(JOBS, limit=100):
            with store.watch("queue/", from_revision=jobs.revision + 1) as changes:
                for job in jobs:
                    try_job(store, lease, job, handle)
                changes.get()  # waits only if other workers have all of these jobs


def main(words: list[str]) -> int:
    with raftkv.Client() as store:
        if words == ["work"]:
            work(store, lambda text: print(text, flush=True))
        elif words[:1] == ["add"]:
            for text in words[1:]:
                add(store, text)
        else:
            print(__doc__, file=sys.stderr)
            return 2
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
