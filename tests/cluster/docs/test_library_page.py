"""The lock example of libraftkv(3), compiled as it is printed."""

import os

import pytest

from documents import REPOSITORY, blocks, section
from lib.cluster import run
from lib.locks import Program, ask_cluster, queue, waits_for
from lib.waiting import BUILD, PATIENT, SANITIZED, wait_until

pytestmark = pytest.mark.skipif(SANITIZED, reason="needs a library without sanitizers")

TTL_MS = 10000
WORK = """
void print_with(uint64_t token) {
    dprintf(1, "prints with %llu\\n", (unsigned long long)token);
    while (access(getenv("STOP"), F_OK) < 0)
        usleep(10000);
}
"""


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(1, PATIENT)


@pytest.fixture
def start(cluster, directory):
    """Starts the example. Its work blocks until the file NAME.stop exists."""
    [example] = blocks(section("man/libraftkv.3.scd", "# LOCKS AND ELECTIONS"))
    assert f"(client, {TTL_MS}," in example
    source, library = example.replace("\\\\", "\\"), BUILD / "src/library"
    (directory / "print.c").write_text(f"{source}#include <stdlib.h>\n#include <unistd.h>\n{WORK}")
    flags = ["-Wall", "-Wextra", "-Werror", f"-I{REPOSITORY}/src/library", f"-L{library}", "-lraftkv"]
    compiled = run("cc", "print.c", "-o", "print", *flags, f"-Wl,-rpath,{library}", cwd=directory)
    assert compiled.returncode == 0, compiled.stderr
    address = cluster.nodes[0].client_address
    return lambda name: Program(directory, name, "./print", RAFTKV_ENDPOINTS=address, STOP=f"{name}.stop")


def test_the_lock_is_kept_during_long_work_and_released_after_it(cluster, start, directory):
    with start("first") as first:
        first.lines(1)
        with cluster.nodes[0].client() as client, start("second") as second:
            waits_for(cluster, "locks/printer/", 2)
            ask_cluster(cluster, "put", "clock", "", f"--ttl={TTL_MS + 2000}ms")
            assert client.list(b"clock").items
            wait_until("more than the TTL has passed", lambda: not client.list(b"clock").items)
            assert second.said() == "" and first.process.poll() is None
            for program in first, second:
                (directory / f"{program.output.name}.stop").touch()
                assert program.wait() == 0
    assert int(first.said().split()[-1]) < int(second.said().split()[-1])
    wait_until("the lock is free", lambda: queue(cluster, "locks/printer/") == [])


def test_the_work_ends_when_the_lock_is_lost(cluster, start):
    with start("holder") as holder:
        holder.lines(1)
        ask_cluster(cluster, "delete", "--prefix=locks/printer/")
        assert holder.wait() == os.EX_TEMPFAIL
