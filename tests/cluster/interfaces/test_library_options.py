"""How libraftkv's clients and requests are configured, called from C so that the sanitizers check it."""

import pytest

from lib.cluster import RAFTKVCTL, free_port, run
from lib.console import Console
from lib.secured import ask

PASSWORD = "made up for this test"


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).nodes[0]


def configuration(directory, *lines):
    (directory / "client.conf").write_text("\n".join(["[Client]", *lines, ""]))
    return directory / "client.conf"


def configure(program, file=""):
    program.send(f"configure {file}")
    return program.next("configure")


def test_the_endpoints_come_from_a_file_unless_the_program_names_them(node, directory):
    file = configuration(directory, f"Endpoints={node.client_address}")
    with Console() as program:
        assert configure(program, file) == "ok" and program.put("a") == "ok"
        assert "before the first request" in configure(program, file)
    with Console(RAFTKV_CONFIG=str(file)) as program:
        assert configure(program) == "ok" and program.put("b") == "ok"
    configuration(directory, f"Endpoints=127.0.0.1:{free_port()}")
    with Console(node.client_address) as program:
        assert configure(program, file) == "ok" and program.put("c") == "ok"
    assert set(node.contents()) == {b"a", b"b", b"c"}


@pytest.mark.parametrize(
    "lines, complaint",
    [
        (["Endpoint=a:1"], "client.conf:2: unknown key"),
        (["User=bob"], "without a password"),
        (["User=bob", "PasswordFile=/nonexistent/password"], "/nonexistent/password"),
    ],
)
def test_an_invalid_file_is_explained(directory, lines, complaint):
    with Console() as program:
        result = configure(program, configuration(directory, *lines))
        assert result.startswith("failed InvalidArgument") and complaint in result
        assert "missing.conf" in configure(program, directory / "missing.conf")
        assert configure(program, "none") == "ok"


def test_the_tls_directory_and_the_password_come_from_the_file(secured, directory):
    secured.start(1)
    [node], password = secured.cluster.nodes, directory / "password"
    password.touch(0o600)
    password.write_text(f"{PASSWORD}\n")
    for words in ["set", "bob"], ["password", "bob", f"--file={password}"]:
        assert ask(node, secured.user, "user", *words).returncode == 0
    lines = [f"Endpoints={node.client_address}", f"TLS={secured.user}"]
    lines += ["User=bob", f"PasswordFile={password}"]
    for expected in "ok", "failed Unauthenticated":
        with Console(RAFTKV_TLS="") as program:
            for _ in range(2):  # the second call replaces what the first one has allocated
                assert configure(program, configuration(directory, *lines)) == "ok"
            assert program.put("key").startswith(expected)
        password.write_text("another password\n")


def test_a_client_can_stop_waiting_for_nodes_that_refuse_its_certificate(secured):
    secured.start(1)
    secured.authority.sign_renewable(secured.user, "alice", "clientAuth", -200, -100)
    with Console(secured.cluster.nodes[0].client_address, RAFTKV_TLS=str(secured.user)) as program:
        program.send("wait-unless-refused", "timeout 3600000")
        assert program.put("key").startswith("failed Unauthenticated lasting")


def test_a_watch_has_the_keys_and_ranges_that_were_added(node):
    with Console(node.client_address) as program:
        program.send("watch a/")
        assert program.next("watch") == "ok"
        assert [program.put(key) for key in ("a", "ab", "a/b")] == ["ok"] * 3
        assert [program.next("event") for _ in range(2)] == ["a", "a/b"]


def test_a_list_waits_for_its_minimum_revision(node):
    revision = node.status().applied_index + 3
    with Console(node.client_address) as program:
        program.send("timeout 3600000", f"list-from {revision}")
        assert [program.put("key") for _ in range(3)] == ["ok"] * 3
        assert int(program.next("list")) >= revision


def test_the_library_has_the_version_of_the_programs():
    with Console() as program:
        program.send("version")
        assert program.next("version") in run(RAFTKVCTL, "--version").stdout.split()
