"""A raftkvctl put that is frozen on its way, and then loses its connection."""

import signal
import subprocess
import threading
import uuid
from contextlib import contextmanager

from lib.cluster import RAFTKVCTL, environment
from lib.ctl import over_tcp
from lib.processes import start_child
from lib.proxy import Proxy
from lib.waiting import LIMIT, wait_until


class _Put(Proxy):
    """Withholds the first put request or its response."""

    def __init__(self, target, is_applied):
        super().__init__(target)
        self.key, self.is_applied = uuid.uuid4().hex, is_applied
        self.started, self.seen = threading.Event(), threading.Event()

    def _count(self, data):
        if self.seen.is_set() or self.key.encode() not in data:
            return super()._count(data)
        self.started.wait()
        self.process.send_signal(signal.SIGSTOP)
        self.allow(0)
        if not self.is_applied:
            self.passes.clear()
        self.seen.set()


@contextmanager
def interrupted_put(cluster, is_applied):
    """Runs a put that is frozen during the with block. Afterwards, the yielded object has the put's exit
    `status` and its `errors`."""
    cluster.wait_until_all_have_met()
    leader = cluster.leader()
    with _Put(leader.client_port, is_applied) as put:
        command = [RAFTKVCTL, f"--endpoints={put.address}", f"--timeout={LIMIT}", "put", put.key, "value"]
        with start_child(command, environment(), stderr=subprocess.PIPE, text=True) as put.process:
            try:
                put.started.set()
                assert put.seen.wait(LIMIT)
                wait_until("it is applied", lambda: not is_applied or leader.contents(put.key.encode()))
                yield put
                put.target = cluster.followers()[0].client_port
                put.cut()
                put.allow()
                put.process.send_signal(signal.SIGCONT)
                put.errors = put.process.communicate(timeout=LIMIT)[1]
                put.status = put.process.returncode
            finally:
                put.process.kill()


def version_of(cluster, key):
    return over_tcp(*cluster.running()).json("get", key)["version"]


def leases_of(node):
    with node.client() as client:
        return client.call("leases").leases
