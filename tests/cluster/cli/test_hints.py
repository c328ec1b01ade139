"""Common errors say what to do next."""

import shutil

from lib.certificates import Authority
from lib.cluster import RAFTKVCTL, free_port, run
from lib.secured import ask
from lib.terminal import Terminal
from lib.tokens import fast_password

TOKEN = fast_password()


def hints(result):
    assert result.returncode != 0 and not result.stdout
    return " ".join(line for line in result.stderr.splitlines() if line.startswith("raftkvctl: hint: "))


def test_a_refused_connection_says_where_the_endpoint_comes_from(tmp_path):
    nobody = f"127.0.0.1:{free_port()}"
    for words in (["get", "k"], ["health"], ["watch", "k", "--timeout=0.1"], ["lock", "l", "--", "true"]):
        text = hints(run(RAFTKVCTL, *words, variables={"RAFTKV_ENDPOINTS": nobody}))
        assert "Check that the node is running" in text and "$RAFTKV_ENDPOINTS" in text, words
    (tmp_path / "file").write_text(f"[Client]\nEndpoints={nobody}\n")
    assert f"{tmp_path}/file:2" in hints(run(RAFTKVCTL, f"--config={tmp_path}/file", "status"))


def test_errors_of_tls_and_users(secured, directory):
    secured.start(1)
    node, alice = secured.cluster.nodes[0], secured.user
    only_ca = directory / "only-ca"
    only_ca.mkdir()
    shutil.copy(alice / "ca.crt", only_ca)
    stranger = Authority(directory, "foreign").sign(directory / "stranger", "stranger", "clientAuth")
    assert "Put ca.crt" in hints(ask(node, "no", "status"))
    assert "Put your certificate" in hints(ask(node, only_ca, "status"))
    assert "lacks the node's CA" in hints(ask(node, stranger, "status"))
    shutil.copy(alice / "ca.crt", stranger)
    assert "from this cluster's CA" in hints(ask(node, stranger, "status"))
    to_peer_port = [f"--endpoints={node.peer_address}", "get", "k"]
    assert "not its peer port" in hints(run(RAFTKVCTL, *to_peer_port, variables={"RAFTKV_TLS": str(alice)}))
    both = f"--endpoints={node.client_address},127.0.0.1:{free_port()}"
    result = run(RAFTKVCTL, both, "get", "k", variables={"RAFTKV_TLS": str(stranger)})
    assert "from this cluster's CA" in hints(result), "an endpoint that is down must not hide it"
    assert "Put ca.crt" in hints(run(RAFTKVCTL, both, "get", "k", variables={"RAFTKV_TLS": "no"}))

    with node.client() as client:
        client.call("set_user", user={"name": "alice", "roles": ["admin"]}, password=TOKEN)
        client.call("set_role", role={"name": "admin", "administer": True})
    bob = secured.authority.sign(directory / "bob", "bob", "clientAuth")
    assert "raftkvctl user set" in hints(ask(node, bob, "get", "k"))
    assert ask(node, alice, "user", "set", "bob").returncode == 0
    for words in (["get", "k"], ["put", "k", "v"], ["compact", "1"]):
        assert "raftkvctl whoami" in hints(ask(node, bob, *words))


def test_errors_of_a_plain_node(make_cluster, authority, directory):
    cluster = make_cluster(1)
    node, other = cluster.nodes[0], f"127.0.0.1:{free_port()}"
    assert "RAFTKV_TLS=no" in hints(ask(node, authority.sign(directory / "alice", "alice"), "status"))
    assert "To replace it, remove it first" in ask(node, "no", "add-voter", "nodeA", other).stderr
    assert "member remove" in hints(ask(node, "no", "add-voter", "other", node.peer_address))
    assert "member list" in hints(ask(node, "no", "remove-server", "nodeA", "--expected-index=999"))
    assert "busctl list" in hints(run(RAFTKVCTL, f"--bus={cluster.bus.address}", "--node=other", "status"))

    with node.client() as client:
        client.call("set_user", user={"name": "alice", "roles": ["admin"]}, password=TOKEN)
        client.call("set_role", role={"name": "admin", "administer": True})
    assert "--user=NAME" in hints(ask(node, "no", "get", "k"))
    (directory / "wrong").write_text(fast_password(1))
    login = ["--user=alice", f"--password-file={directory}/wrong"]
    assert "user password" in hints(ask(node, "no", *login, "get", "k"))


def test_another_port_of_a_node_is_named(make_cluster):
    etcd_address = f"127.0.0.1:{free_port()}"
    [node] = make_cluster(1, [f"ListenEtcd={etcd_address}"]).nodes
    for address, port in (node.peer_address, "peer"), (etcd_address, "etcd"):
        for words in ["get", "k"], ["put", "k", "v"]:
            assert f"not its {port}" in hints(run(RAFTKVCTL, f"--endpoints={address}", *words))
    # With a second endpoint, the connection always fails before it has carried the request.
    both = f"--endpoints={etcd_address},127.0.0.1:{free_port()}"
    assert "not its etcd" in hints(run(RAFTKVCTL, both, "get", "k"))


def test_only_a_terminal_is_shown_the_missing_key_and_the_option_for_a_prefix(make_cluster):
    ctl = [RAFTKVCTL, f"--endpoints={make_cluster(1).nodes[0].client_address}"]
    for command in ("get", "delete", "watch"):
        for key in ("app/", "app/*"):
            with Terminal(*ctl, command, key) as terminal:
                terminal.wait_for(f'raftkvctl {command} {ctl[1]} --prefix=app/"')
    for words in ["list", "app/*"], ["list", "--count", "app/*"], ["get", "--prefix=app/*"]:
        with Terminal(*ctl, *words) as terminal:
            terminal.wait_for(f'raftkvctl list {ctl[1]} app/"')
    assert run(*ctl, "list", "app/*").stderr == ""
    assert run(*ctl, "put", "starred/*", "1").returncode == 0
    for prefix in "app/", "starred/*":
        with Terminal(*ctl, "list", prefix) as terminal:
            assert "hint" not in terminal.wait()
    with Terminal("sh", "-c", 'colour=$("$@"); [ $? = 12 ]', "sh", *ctl, "get", "app/colour") as terminal:
        assert "app/colour: NotFound" in terminal.wait() and "hint" not in terminal.text
    assert "app/" not in run(*ctl, "get", "app/").stderr + run(*ctl, "delete", "app/").stderr


def test_a_habit_from_another_store_is_answered_with_the_right_words():
    ctl = [RAFTKVCTL, f"--endpoints=127.0.0.1:{free_port()}"]
    for words, remedy in (["k"], 'use "-" as VALUE'), (["k", "v", "--if-revision=0"], "--if-absent"):
        result = run(*ctl, "put", *words, input="x")
        assert result.returncode == 2 and remedy in result.stderr
