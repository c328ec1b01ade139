"""Without TLS, a node serves only its own machine, and there only root, itself and users who log in."""

import os
import subprocess
from contextlib import contextmanager

import pytest

from lib.cluster import RAFTKVCTL, RAFTKVD, environment, free_port, run
from lib.ctl import Ctl, over_tcp
from lib.processes import start_child
from lib.tokens import fast_password
from lib.waiting import wait_until

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to act as another account")

OTHER = ["setpriv", "--reuid=4000", "--regid=4000", "--clear-groups"]
ALLOW_PLAIN = ("[TLS]", "AllowPlain=yes")
TOKEN = fast_password()
DENIED, INVALID_CONFIGURATION = 24, 78


def as_other(program, *words, **options):
    with program.open("rb") as file:  # the other account may be unable to reach the program by its path
        return run(*OTHER, f"/proc/self/fd/{file.fileno()}", *words, pass_fds=[file.fileno()], **options)


def range_as_other(address):
    url = f"http://{address}/v3/kv/range"
    return run(*OTHER, "curl", "-s", "--noproxy", "*", url, "-d", '{"key": "a2V5"}').stdout


def check_restart(node, settings, wrapper=()):
    node.settings = settings
    node.write_configuration()
    variables = {"MAINPID": str(node.process.pid)}
    if wrapper:  # the leak check needs ptrace, which strace is using
        variables["ASAN_OPTIONS"] = "detect_leaks=0"
    return run(*wrapper, *node.command(), "--check-restart", variables=variables)


def assert_only_consent_passes_the_check(node, settings, reason, wrapper=()):
    result = check_restart(node, settings, wrapper)
    assert result.returncode == INVALID_CONFIGURATION, result.stderr
    assert reason in result.stderr and "AllowPlain=yes" in result.stderr
    assert check_restart(node, (*settings, *ALLOW_PLAIN), wrapper).returncode == 0


@pytest.mark.parametrize("key", ["ListenClients", "ListenPeers", "ListenEtcd"])
@pytest.mark.parametrize("host", ["0.0.0.0", "[::]"])
def test_a_port_beyond_loopback_needs_tls_or_consent(make_node, key, host):
    port = free_port()
    listen = f"{key}={host}:{port}", f"{key.replace('Listen', 'Advertise')}=192.0.2.1:{port}"
    node = make_node(settings=listen)
    status, said = node.fails_to_start()
    assert status == 1 and key in said and "AllowPlain=yes" in said and "certificate" in said
    assert said.index("raftkvctl init") < said.index("certificate") < said.index("AllowPlain=yes")
    node.settings = *listen, *ALLOW_PLAIN
    node.write_configuration()
    run(RAFTKVD, "--check-config", f"--config={node.configuration}", node.name, check=True)


def test_the_check_before_a_restart_names_the_line_to_add(make_node):
    listen = f"ListenEtcd=0.0.0.0:{free_port()}", "AdvertiseEtcd=192.0.2.1:2379"
    node = make_node(bootstrap=True, settings=(*listen, *ALLOW_PLAIN))
    node.start()
    assert_only_consent_passes_the_check(node, listen, "is not loopback")


def test_the_check_before_a_restart_fails_if_the_kernel_does_not_tell_owners(make_node):
    node = make_node(bootstrap=True)
    node.start()
    failing = ["strace", "-qq", "--output=/dev/null", "--trace=sendto", "--inject=sendto:error=EPERM"]
    assert_only_consent_passes_the_check(node, (), "tcp_diag", failing)


@pytest.mark.parametrize("consent", [(), ALLOW_PLAIN], ids=["default", "allowed"])
def test_another_account_needs_a_login_or_consent(make_cluster, consent):
    etcd = f"127.0.0.1:{free_port()}"
    [node] = make_cluster(1, (f"ListenEtcd={etcd}", *consent)).nodes
    ctl = over_tcp(node)
    ctl("put", "key", "value")
    for words in ["get", "key"], ["put", "key", "value"], ["list"], ["backup", "-"], ["role", "list"]:
        result = as_other(RAFTKVCTL, *ctl.where, *words, text=False)
        assert result.returncode == (0 if consent else DENIED), (words, result.stderr)
        assert consent or b"AllowPlain=yes" in result.stderr
    assert ("dmFsdWU=" in range_as_other(etcd)) == bool(consent)

    ctl("user", "set", "alice", "admin")
    ctl("user", "password", "alice", "--file=-", input=TOKEN)
    ctl("role", "set", "admin", "administer")
    login = "--user=alice", "--password-file=-"
    assert as_other(RAFTKVCTL, *ctl.where, *login, "get", "key", input=TOKEN).stdout == "value\n"


def test_an_http_address_opens_only_the_etcd_port(make_node):
    port = free_port()
    etcd = f"ListenEtcd=http://0.0.0.0:{port}", f"AdvertiseEtcd=192.0.2.1:{port}"
    node = make_node(bootstrap=True, settings=etcd)
    node.start()
    ctl = over_tcp(node)
    ctl("put", "key", "value")
    assert "dmFsdWU=" in range_as_other(f"127.0.0.1:{port}")
    assert as_other(RAFTKVCTL, *ctl.where, "get", "key").returncode == DENIED
    peers = f"ListenPeers=http://0.0.0.0:{node.peer_port}", f"AdvertisePeers={node.peer_address}"
    assert "is not loopback" in check_restart(node, (*etcd, *peers)).stderr


@contextmanager
def connected(node, *command, **options):
    """Runs a program until it has sent a request to the node, and keeps it running."""
    over_bus = Ctl(f"--bus={node.bus.address}", f"--node={node.name}")

    def count():
        clients = over_bus.json("clients")["clients"]
        return sum(client["requests"] > 0 for client in clients if client["interface"] != "D-Bus")

    wait_until("no client is left", lambda: count() == 0)
    with start_child(command, stdout=subprocess.DEVNULL, env=environment(), **options) as program:
        try:
            wait_until("it is connected", count)
            yield
        finally:
            program.kill()


def watch_over_etcd_port(address):
    body = '{"create_request": {"key": "a2V5"}}'
    return "curl", "-sN", "--noproxy", "*", f"http://{address}/v3/watch", "-d", body


def test_the_check_before_a_restart_notices_a_program_that_would_be_refused(make_cluster, directory):
    address = f"127.0.0.1:{free_port()}"
    etcd = f"ListenEtcd={address}"
    [node] = make_cluster(1, (etcd, *ALLOW_PLAIN)).nodes
    over_tcp(node)("user", "set", "alice")
    over_tcp(node)("user", "password", "alice", "--file=-", input=TOKEN)
    (directory / "token").write_text(TOKEN)

    with RAFTKVCTL.open("rb") as file, (directory / "token").open() as token:
        watch = f"/proc/self/fd/{file.fileno()}", *over_tcp(node).where, "watch", "key"
        for program, is_refused in [
            (watch, False),
            ((*OTHER, *watch), True),
            ((*OTHER, *watch, "--user=alice", "--password-file=-"), False),
            ((*OTHER, *watch_over_etcd_port(address)), True),
        ]:
            with connected(node, *program, pass_fds=[file.fileno()], stdin=token):
                if is_refused:
                    assert_only_consent_passes_the_check(node, (etcd,), "another account")
                else:
                    assert check_restart(node, (etcd,)).returncode == 0
    with connected(node, *OTHER, *watch_over_etcd_port(address)):
        assert check_restart(node, (f"ListenEtcd=http://{address}",)).returncode == 0


def test_a_program_that_is_refused_already_holds_up_no_restart(make_cluster):
    address = f"127.0.0.1:{free_port()}"
    [node] = make_cluster(1, (f"ListenEtcd={address}",)).nodes
    request = "POST /v3/maintenance/status HTTP/1.1\\r\\nHost: a\\r\\nContent-Length: 2\\r\\n\\r\\n{}"
    script = f"exec 3<> /dev/tcp/{address.replace(':', '/')}; printf '{request}' >&3; exec cat <&3"
    with connected(node, *OTHER, "bash", "-c", script):
        assert check_restart(node, node.settings).returncode == 0


def join_as_other(member, make_node, directory):
    directory.chmod(0o755)
    other = make_node("other", directory / "other", settings=(f"Join={member.peer_address}", *ALLOW_PLAIN))
    os.chown(directory / "other", 4000, 4000)
    other.program = directory / "raftkvd"
    other.program.write_bytes(RAFTKVD.read_bytes())
    other.program.chmod(0o755)
    other.launch(OTHER)
    return other


def test_a_node_of_another_account_cannot_link(make_cluster, make_node, directory):
    [member] = make_cluster(1, ("AllowJoin=voter",)).nodes
    other = join_as_other(member, make_node, directory)
    wait_until("it is refused", lambda: "belongs to another account" in other.said())
    assert len(over_tcp(member).json("member", "list")["members"]) == 1


def test_the_check_before_a_restart_notices_a_member_of_another_account(make_cluster, make_node, directory):
    member, _ = make_cluster(2, ("AllowJoin=voter", *ALLOW_PLAIN)).nodes
    assert check_restart(member, ()).returncode == 0
    other = join_as_other(member, make_node, directory)
    wait_until("it has joined", lambda: len(over_tcp(member).json("member", "list")["members"]) == 3)
    wait_until("it has linked", lambda: check_restart(member, ()).returncode != 0)
    assert_only_consent_passes_the_check(member, (), "another account")
    assert check_restart(other, (), OTHER).returncode == 0  # it trusts the nodes of root


@pytest.mark.parametrize("read_only", [False, True])
@pytest.mark.parametrize("naming", ["directory", "option"])
def test_a_world_readable_key_works_only_in_a_mounted_secret(secured, directory, read_only, naming):
    secured.start(1)
    (secret := directory / "secret").mkdir()
    script = f'mount -t tmpfs tmpfs {secret}; cp {secured.user}/* {secret}; chmod 644 {secret}/*; '
    script += f"mount -o remount,ro {secret}; " * read_only + 'exec "$@"'
    options = [f"--cacert={secret}/ca.crt", f"--cert={secret}/tls.crt", f"--key={secret}/tls.key"]
    result = run(
        "unshare", "--mount", "sh", "-ec", script, "sh", RAFTKVCTL, *over_tcp(*secured.cluster.nodes).where,
        *options * (naming == "option"), "status", variables={"RAFTKV_TLS": str(secret)},
    )  # fmt: skip
    assert (result.returncode == 0) == read_only and ("chmod o=" in result.stderr) != read_only, result.stderr


def test_the_client_port_serves_http_only_to_the_accounts_that_it_trusts(make_cluster):
    [node] = make_cluster(1).nodes
    words = "curl", "-s", "--noproxy", "*", "--http0.9", f"http://{node.client_address}/version"
    assert b"etcdserver" in run(*words, text=False).stdout
    assert b"belongs to another account" in run(*OTHER, *words, text=False).stdout
