"""The examples of the Python guide in gunicorn, uWSGI and uvicorn, with the guide's commands."""

import http.client
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest
from documents import blocks, section

from lib import python_package
from lib.cluster import free_port
from lib.waiting import LIMIT, wait_until
from programs import kill_leader

TEXT = section(python_package.GUIDE, "## Web servers")
GUNICORN, UWSGI, UVICORN = "".join(blocks(TEXT, "sh")).splitlines()
WSGI, ASGI = blocks(TEXT, "python")

# With these additions, building a report blocks until the test puts the key "go".
SLOW_WSGI = """
def build_report():
    with store.mirror("go") as go:
        store.put("building", "yes")
        while not go:
            go.wait()
    return "report"
"""
SLOW_ASGI = """
async def build_report():
    async with await store.mirror("go") as go:
        await store.put("building", "yes")
        while not go:
            await go.wait()
    return "report"
"""
SERVERS = {
    "gunicorn": (GUNICORN, WSGI + SLOW_WSGI + "store.put('used', 'before the fork')"),
    "uwsgi": (UWSGI, WSGI + SLOW_WSGI),
    "uvicorn": (UVICORN + " --loop uvloop", ASGI + SLOW_ASGI),
}


@contextmanager
def serving(programs, cluster, command, source):
    """Yields the server, and a function that returns the status and the text of a response."""
    port = free_port()

    def post(path):
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT)) as connection:
            connection.request("POST", path)
            response = connection.getresponse()
            return response.status, response.read().decode().strip('"')

    (programs.directory / "shop.py").write_text(source)
    programs.environment |= python_package.VARIABLES
    programs.environment |= {"RAFTKV_TLS": "no", "RAFTKV_ENDPOINTS": python_package.endpoints(cluster)}
    words = command.replace("8000", str(port)).split()
    server = programs.start("server", "env", "-C", programs.directory, *words)
    try:
        assert server.wait_until("it serves", lambda: post("/visit")) == (200, "1")
        yield server, post
    finally:
        server.process.send_signal(signal.SIGINT)  # which also ends the workers
        server.process.wait(LIMIT)


def take_lock_away(cluster):
    wait_until("the report has begun", lambda: cluster.leader().contents(b"building"))
    with cluster.leader().client() as client:
        for item in client.call("list", prefix=b"locks/").items:
            client.call("delete", key=item.key)


def finish_reports(cluster):
    with cluster.leader().client() as client:
        client.call("put", key=b"go")


@pytest.mark.parametrize("name", SERVERS)
def test_a_server_serves_through_a_killed_leader_and_a_lost_lock(programs, make_cluster, name):
    cluster = make_cluster(3, ["[Raft]", "ElectionTimeoutSec=2s"])
    with ThreadPoolExecutor(4) as pool, serving(programs, cluster, *SERVERS[name]) as (server, post):
        visits = [pool.submit(post, "/visit") for _ in range(40)]
        visits[5].result()
        kill_leader(cluster)
        visits += [pool.submit(post, "/visit") for _ in range(20)]
        assert {visit.result() for visit in visits} == {(200, str(number)) for number in range(2, 62)}

        report = pool.submit(post, "/report")
        wait_until("the report has begun", lambda: cluster.leader().contents(b"building"))
        status, text = post("/report")
        assert status == 409 and "another holder" in text
        take_lock_away(cluster)
        assert post("/visit") == (200, "62") and not report.done()
        finish_reports(cluster)
        status, text = report.result()
        assert status == 409 and "is lost" in text and not cluster.leader().contents(b"app/report")
        assert post("/report") == (200, "done") and cluster.leader().contents(b"app/report")
        assert "Traceback" not in server.output() and "cannot renew" not in server.output()


@pytest.mark.parametrize("name", ["gunicorn", "uwsgi"])
def test_a_worker_that_a_lost_lock_ends_is_replaced(programs, make_cluster, name):
    cluster, (command, source) = make_cluster(1), SERVERS[name]
    changed = command.replace("--workers 2", "--workers 1"), source.replace("FINISH_BLOCK", "END_PROCESS")
    with ThreadPoolExecutor() as pool, serving(programs, cluster, *changed) as (server, post):
        report = pool.submit(post, "/report")
        take_lock_away(cluster)
        assert isinstance(report.exception(), ConnectionError)
        server.wait_for_output("locks/report is lost")
        assert post("/visit") == (200, "2")


def test_uwsgi_without_threads_gets_a_warning(programs, make_cluster):
    with serving(programs, make_cluster(1), UWSGI.replace("--enable-threads", ""), WSGI) as (server, _):
        has_threads = "threads support enabled" in server.output()  # newer versions enable threads by default
        assert ("Start uWSGI with --enable-threads" in server.output()) != has_threads
