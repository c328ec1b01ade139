"""The archive and the wheel on their oldest libraries, and the source with newer libraries."""

import json
import re
import shlex
import shutil
import sys
import tarfile
from pathlib import Path

import pytest
from documents import document
from h2.events import StreamReset

from lib import other_systems, python_package
from lib.cluster import RAFTKVD, run
from lib.etcd_command import RAFTKV_ETCD
from lib.http_clients import Http2, Server
from lib.waiting import BUILD, PATIENT

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(bool(other_systems.why_not()), reason=other_systems.why_not() or ""),
]

PLACE = other_systems.place(BUILD)


def succeed(*command, **options):
    result = run(*command, **options)
    assert result.returncode == 0, result.stdout[-4000:] + result.stderr[-4000:]
    return result.stdout


def launcher():
    """The words that make a program run with the oldest libraries."""
    if not shutil.which("micromamba"):
        pytest.skip("needs micromamba, for glibc 2.34")
    glibc = PLACE / "oldest/x86_64-conda-linux-gnu/sysroot/lib64"
    return [glibc / "ld-linux-x86-64.so.2", "--library-path", f"{glibc}:{PLACE}/oldest/lib"]


@pytest.fixture
def foreign(directory):
    """A directory with scripts that run the archive's programs with the oldest libraries."""
    for program in PLACE.glob("raftkv-*/files/usr/local/*bin/*"):
        command = shlex.join(map(str, [*launcher(), program]))
        (directory / program.name).write_text(f'#!/bin/sh\nLD_BIND_NOW=1 exec {command} "$@"\n')
        (directory / program.name).chmod(0o755)
    return directory


def test_a_node_of_the_archive_is_a_full_member(make_cluster, foreign):
    cluster = make_cluster(2, (*PATIENT, "SnapshotEntries=64", "TrailingEntries=16"))

    def ctl(node, *words):
        return succeed(foreign / "raftkvctl", f"--endpoints={node.client_address}", "--timeout=120", *words)

    def write(node, prefix):
        with node.client() as client:
            for number in range(256):
                client.call("put", key=prefix + bytes([number]), value=bytes(range(256)) * number)
        ctl(node, "snapshot")

    write(cluster.leader(), b"before/")
    cluster.program = foreign / "raftkvd"
    node = cluster.make_node()
    node.start()
    with open(f"/proc/{node.process.pid}/maps") as maps:
        loaded = [line for line in maps if str(PLACE) in line]
    assert all(name in "".join(loaded) for name in ("/libc.so", "/libsystemd.so"))
    cluster.add(node)
    assert "is installed" in node.said()  # the node has installed a snapshot
    cluster.change("transfer_leadership", name=node.name)
    assert cluster.leader() is node
    write(node, b"\xffafter/")
    succeed(foreign / "raftkvctl", f"--bus={cluster.bus.address}", f"--node={node.name}", "put", "bus", "1")

    ctl(node, "backup", foreign / "backup")
    for name, program in ("theirs", foreign / "raftkv-etcd"), ("ours", RAFTKV_ETCD):
        succeed(program, "snapshot", "export", foreign / "backup", foreign / name)
    assert (foreign / "theirs").read_bytes() == (foreign / "ours").read_bytes()

    for node.program in foreign / "raftkvd", RAFTKVD:
        node.kill()
        node.start()
        cluster.wait_until_all_are_equal()
        ctl(node, "verify")
        assert len(node.contents()) == 513 and "damage" not in node.said()


def install_wheel(directory):
    options = ["--no-index", "--only-binary=:all:", "--platform=linux_x86_64", f"--target={directory}"]
    succeed(sys.executable, "-m", "pip", "install", *options, f"--find-links={PLACE}", "raftkv")


def test_the_wheel_runs_the_examples_of_the_guide(make_cluster, directory):
    install_wheel(directory)
    text = python_package.examples_of(document(python_package.GUIDE))
    text += "print(open('/proc/self/maps').read())"
    address = python_package.endpoints(make_cluster(1, PATIENT))
    variables = {"PYTHONPATH": str(directory), "LD_BIND_NOW": "1", "RAFTKV_ENDPOINTS": address}
    output = succeed(*launcher(), PLACE / "oldest/bin/python3", "-c", text, variables=variables)
    assert output.startswith("blue ") and "\nwhite\n" in output
    assert f"{directory}/raftkv/libraftkv.so.0" in output
    assert re.search(rf"{re.escape(str(PLACE))}/oldest/.*/libc\.so", output)


@pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba, for PyInstaller")
def test_a_program_that_pyinstaller_has_frozen_has_the_library(make_cluster, directory):
    install_wheel(directory / "site")
    text = "import raftkv; raftkv.Client().put('key', ''); print(open('/proc/self/maps').read())"
    (directory / "shop.py").write_text(text)
    variables = {"PYTHONPATH": str(directory / "site"), "PYINSTALLER_CONFIG_DIR": str(directory)}
    succeed(PLACE / "pyinstaller/bin/pyinstaller", "shop.py", cwd=directory, variables=variables)
    shutil.rmtree(directory / "site")
    address = python_package.endpoints(make_cluster(1, PATIENT))
    output = succeed(directory / "dist/shop/shop", variables={"RAFTKV_ENDPOINTS": address})
    assert re.search(f"{directory}/dist/.*/raftkv/libraftkv.so.0", output)


THREADS = """
import logging, sys, threading, warnings
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
import raftkv

logging.disable()
warnings.simplefilter("ignore", DeprecationWarning)
store, together = raftkv.Client(timeout=600), threading.Barrier(16)

def read(_):
    try:
        while True:
            together.wait()
            assert store.get("colour") == "blue"
    except threading.BrokenBarrierError:
        pass
    except BaseException:
        together.abort()
        raise

def mix(number):
    store.update("count", lambda old: str(int(old or 0) + 1))
    key = f"keys/{number}"
    with store.watch(key, exact=True) as watch, store.mirror(key) as mirror:
        store.put(key, "value", ttl=600)
        assert watch.get().key == key and mirror.wait() and mirror[key] == store.get(key) == "value"
    with store.lock(f"kept-{number}", ttl=600, on_lost=raftkv.END_PROCESS) as lock:
        assert lock.held
    with suppress(raftkv.LockLost), store.lock(f"lost-{number}", ttl=600, on_lost=raftkv.FINISH_BLOCK):
        store.delete_prefix(f"locks/lost-{number}/")

store.put("colour", "blue")
threading.Timer(30, together.abort).start()
with ThreadPoolExecutor(16) as pool:
    list(pool.map(read, range(16)))
    list(pool.map(mix, range(1000, 1200)))
print(sys._is_gil_enabled(), store.get("count"))
"""


@pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba, for free-threaded Python")
def test_threads_share_a_client_without_the_gil(make_cluster, directory):
    install_wheel(directory)
    address = python_package.endpoints(make_cluster(1, PATIENT))
    variables = {"PYTHONPATH": str(directory), "RAFTKV_ENDPOINTS": address}
    assert succeed(PLACE / "free-threaded/bin/python", "-c", THREADS, variables=variables) == "False 200\n"


def test_the_source_of_each_library_is_offered_or_reported_as_missing():
    [notice] = PLACE.glob("raftkv-*/NOTICE")
    file, *libraries = [line.strip() for line in notice.read_text().splitlines() if line.startswith("    ")]
    with tarfile.open(PLACE / file) as sources:
        files = {member.name.split("/")[-1]: member for member in sources}
        missing = sources.extractfile(files["MISSING"]).read().decode().split() if "MISSING" in files else []
    for library in set(libraries) - set(missing):
        assert re.sub(r"=(\d+:)?", "_", library) + ".dsc" in files
    assert {"db5.3", "libxcrypt", "raft"} <= {name.split("_")[0] for name in files if ".orig.tar" in name}


@pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba, for OpenSSL 4")
def test_the_code_compiles_without_warnings_with_the_newest_openssl():
    headers = PLACE / "newest/include"
    assert (headers / "openssl/ssl.h").exists()
    dependencies = succeed("ninja", "-C", BUILD, "-t", "deps").split("\n\n")
    objects = {entry.partition(":")[0] for entry in dependencies if "/openssl/" in entry}
    database = json.loads((BUILD / "compile_commands.json").read_text())
    commands = {entry["file"]: entry["command"] for entry in database if entry["output"] in objects}
    assert any(file.endswith("src/tls/tls.c") for file in commands)
    for file, command in commands.items():
        compiler = shlex.split(command.partition(" -MD ")[0])
        succeed("env", f"--chdir={BUILD}", *compiler, "-fsyntax-only", "-Werror", "-isystem", headers, file)


@pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba, for libnghttp2 1.68")
def test_data_that_crosses_the_refusal_of_its_call_does_not_end_the_connection():
    """This version counts each such frame against the connection, and by default allows 1,000."""
    library = (PLACE / "nghttp2/lib/libnghttp2.so.14").resolve()
    with Server({"LD_PRELOAD": str(library)}) as server:
        assert str(library) in Path(f"/proc/{server.process.pid}/maps").read_text()
        client = Http2(server.connect())
        for _ in range(500):
            stream = client.start("/test/nothing", end=False)
            client.flush()
            for _ in range(4):
                client.h2.send_data(stream, b"late")
            late = client.h2.data_to_send()
            assert client.outcome(stream)["grpc-status"] == "12"
            client.wait(StreamReset, stream)
            client.socket.sendall(late)
        assert client.call("/test/echo")["grpc-status"] == "0"
