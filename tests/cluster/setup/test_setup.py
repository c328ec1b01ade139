"""init, invite and join on machines without systemd. tests/system/test_install.py has the same with units."""

import base64
import itertools
import os
import shutil

import pytest

from lib.certificates import openssl
from lib.cluster import RAFTKVD, make_directory, run
from lib.machines import Network, killed_at, refusal, set_up, write
from lib.small_disks import needs_mounts

pytestmark = needs_mounts

INVALID_ARGUMENT, ALREADY_EXISTS, PERMISSION_DENIED = 11, 13, 24


@pytest.fixture(scope="module")
def network():
    made = Network(make_directory())
    yield made
    made.close()


@pytest.fixture(scope="module")
def first(network):
    """A cluster that the tests share. They remove the voters that they add."""
    machine = network.add()
    set_up(machine, "init", "--lifetime=30d")
    return machine


@pytest.fixture
def machine(network, first):
    made = network.add()
    yield made
    first.ctl("member", "remove", made.name)
    for name in list(made.nodes):
        made.stop(name)


def files(machine):
    places = (machine.etc, machine.home)
    return {path: path.read_bytes() for place in places for path in place.rglob("*") if path.is_file()}


def wipe(machine):
    for path in [*machine.etc.iterdir(), machine.home]:
        if path.suffix == ".conf":
            path.unlink()
        elif path.suffix != ".d":
            shutil.rmtree(path, ignore_errors=True)


def settings(machine):
    lines = (machine.etc / f"{machine.name}.conf").read_text().splitlines()
    return dict(line.split("=") for line in lines if "=" in line)


def address(machine):
    return f"192.0.2.{10 + int(machine.name.removeprefix('db-'))}"


def roles(machine):
    return {member["name"]: member["role"] for member in machine.ok("members")["members"]}


# init


def test_init_creates_a_cluster_with_tls_and_access_control(first, machine):
    assert settings(first) == {
        "Repair": "empty",
        "ListenClients": "192.0.2.11:4711 127.0.0.1:4711", "ListenPeers": "192.0.2.11:4712",
        "Required": "yes", "SigningDirectory": "/etc/raftkv/authority", "CertificateLifetimeSec": "30d",
    }  # fmt: skip
    assert first.ok("whoami") == {"user": "admin", "roles": ["admin"], "administers": True, "open": False}
    assert "requires TLS" in machine.ctl("--endpoints=192.0.2.11:4711", "status").stderr

    before = files(first)
    assert first.ok("init")["steps"] == ["Node db-1 is already set up; nothing was changed."]
    assert "other settings" in refusal(first.ctl("init", "--etcd-port=2379"), ALREADY_EXISTS)
    assert "other settings" in refusal(first.ctl("init", "--lifetime=1d"), ALREADY_EXISTS)
    assert files(first) == before and not (first.etc / "db-1/unfinished").exists()


def test_a_new_certificate_of_a_node_has_the_configured_lifetime(machine):
    def lasts(days):
        path = machine.etc / machine.name / "tls.crt"
        return run("openssl", "x509", "-in", path, "-checkend", str(days * 24 * 3600)).returncode == 0

    machine.ok("init", "--lifetime=30d")
    for words in (["node", machine.name, "--force"], ["renew", machine.name]):
        machine.ok("certificate", *words, "--days=50")
        assert lasts(49)
        machine.ok("certificate", *words)
        assert lasts(29) and not lasts(31)


def test_the_address_defaults_to_one_that_others_can_reach(machine):
    def peers(*options):
        machine.ok("init", *options)
        chosen = settings(machine)
        wipe(machine)
        return chosen["ListenPeers"], chosen.get("AdvertisePeers")

    own = f"{address(machine)}:4712"
    machine.ip("address add 2001:db8::1/64 dev eth0 nodad")
    assert peers() == (own, None)
    # The host name resolves to 127.0.1.1 here.
    assert peers(f"--address={machine.name}") == (":4712", f"{machine.name}:4712")
    assert "not an address of this machine" in machine.ctl("init", "--address=203.0.113.1").stderr
    assert peers(f"--address=203.0.113.1,{address(machine)}") == (own, "203.0.113.1:4712")

    machine.ip("link add eth1 up type veth", "address add 198.51.100.1/24 dev eth1")
    assert "Choose one with --address=" in refusal(machine.ctl("init"), INVALID_ARGUMENT)
    machine.ip("route add default dev eth1")
    assert peers() == ("198.51.100.1:4712", None)
    machine.write_hosts(f"{address(machine)} {machine.name}")
    assert peers() == (own, None)

    machine.ip("link del eth1", f"address del {address(machine)}/24 dev eth0")
    machine.ip("address add 2001:db8::2/64 dev eth0 nodad preferred_lft 0")
    assert peers("--port=5000") == ("[2001:db8::1]:5001", None)
    machine.ip("link del eth0")
    assert "--address=127.0.0.1" in refusal(machine.ctl("init"), INVALID_ARGUMENT)


def test_init_changes_nothing_if_something_is_in_the_way(machine):
    def refused(status, *options):
        before = files(machine)
        message = refusal(machine.ctl("init", *options), status)
        assert files(machine) == before
        return message

    own = machine.home / ".config/raftkv/tls.crt"
    for path in (f"{machine.name}.conf", f"{machine.name}/tls.key", "authority/ca.key", own):
        write(machine.etc / path, "# mine")
        assert "nothing was changed" in refused(ALREADY_EXISTS)
        wipe(machine)
    drop_in = write(machine.etc / f"{machine.name}.conf.d/own.conf", "[Node]", "Bootstrap=yes")
    assert "own.conf:2 sets Bootstrap=" in refused(ALREADY_EXISTS)
    write(drop_in, "[Node]", f"InitialCluster={machine.name}=127.0.0.1:4712")
    assert "own.conf:2 sets InitialCluster=" in refused(ALREADY_EXISTS)
    write(drop_in, "[TLS]", "AllowPlain=yes")
    assert "before access control is on" in refused(INVALID_ARGUMENT)
    drop_in.unlink()
    assert "reserved" in refused(INVALID_ARGUMENT, "--name=authority")
    assert "not a valid node name" in refused(INVALID_ARGUMENT, "--name=../x")
    assert "cannot both use port 4712" in refused(INVALID_ARGUMENT, "--etcd-port=4712")
    assert "without a port" in refused(INVALID_ARGUMENT, "--address=db:4711")
    assert "--lifetime must be" in refused(INVALID_ARGUMENT, "--lifetime=1s")

    machine.launch("nodeA")
    assert "in use by node nodeA" in refused(ALREADY_EXISTS, "--name=other")
    machine.bus.call("nodeA", "Cluster.CreateCluster", "a{sv}", "0")
    assert "127.0.0.1:4711 is in use" in refused(ALREADY_EXISTS)
    machine.stop("nodeA")
    assert "already has data" in refused(ALREADY_EXISTS, "--name=nodeA")


def test_init_adopts_a_waiting_node_and_does_not_repeat_a_lost_cluster(machine):
    machine.launch("nodeA")
    assert machine.ok("init", "--etcd-port=2379", "--metrics-port=4713")["start"] == "raftkvd nodeA"
    machine.stop("nodeA")
    machine.launch("nodeA")
    assert machine.ok("init")["finished"] and roles(machine) == {"nodeA": "voter"}
    listening = run(*machine.enter, "ss", "--listening", "--tcp", "--numeric").stdout
    for host, port in itertools.product((address(machine), "127.0.0.1"), (2379, 4713)):
        assert f"{host}:{port} " in listening
    machine.stop("nodeA")
    shutil.rmtree(machine.data / "nodeA")
    assert "has lost its data" in refusal(machine.ctl("init"), ALREADY_EXISTS)


def test_root_is_not_locked_out_by_an_expired_certificate(first, tmp_path):
    own = shutil.copytree(first.home / ".config/raftkv", tmp_path / ".config/raftkv")
    signer = ["-CA", first.etc / "authority/ca.crt", "-CAkey", first.etc / "authority/ca.key"]
    openssl("req", "-new", "-key", own / "tls.key", "-subj", "/CN=admin", "-out", own / "request")
    openssl("x509", "-req", "-in", own / "request", *signer, "-days", 0, "-out", own / "tls.crt")
    assert "expired" in first.ctl("whoami", RAFTKV_TLS=str(own)).stderr
    assert first.ok("whoami", HOME=str(tmp_path))["administers"]


# join


def test_a_node_joins_and_can_do_so_again_after_losing_its_data(first, machine):
    token = first.ok("invite", machine.name)["token"]
    set_up(machine, "join", "-", "--etcd-port=2379", input=token)
    assert roles(machine) == {"db-1": "voter", machine.name: "voter"}
    assert settings(machine)["ListenEtcd"] == f"{address(machine)}:2379 127.0.0.1:2379"
    assert settings(machine)["CertificateLifetimeSec"] == "30d"
    assert "already joined" in machine.ok("join", token)["steps"][0]
    assert "already has data" in refusal(machine.ctl("init"), ALREADY_EXISTS)
    assert machine.ok("invite", "--user=guest")["creator"] == "root" and not machine.home.exists()
    machine.ok("invitation", "revoke", "guest")
    assert machine.ok("invitation", "list") == first.ok("invitation", "list"), "over D-Bus and over TCP"

    first.ok("member", "remove", machine.name)
    machine.stop(machine.name)
    token = first.ok("invite", machine.name)["token"]
    shutil.rmtree(machine.data / machine.name)
    key, before = (machine.etc / machine.name / "tls.key").read_text(), settings(machine)
    machine.launch(machine.name)
    assert machine.ok("join", token)["finished"] and machine.name in roles(first)
    assert settings(machine) == before and (machine.etc / machine.name / "tls.key").read_text() != key


def test_root_gets_a_certificate_on_a_node_without_a_bus(network, first):
    machine = network.add(with_bus=False)
    set_up(machine, "join", first.ok("invite", machine.name)["token"])
    assert machine.ok("whoami")["user"] == "admin"
    first.ok("member", "remove", machine.name)


def test_a_user_gets_a_certificate_and_a_configuration(first, machine):
    first.ok("role", "set", "app", "read-write:app/")
    token = write(machine.directory / "token", first.ok("invite", "--user", "shop", "--role=app")["token"])
    assert "invites the user shop" in machine.ctl("join", f"--file={token}", "--port=1").stderr
    assert machine.ok("join", f"--file={token}")["kind"] == "user"
    before = files(machine)
    assert "nothing was changed" in machine.ok("join", f"--file={token}")["steps"][0]
    assert files(machine) == before
    assert machine.ok("whoami") == {"user": "shop", "roles": ["app"], "administers": False, "open": False}
    assert machine.ctl("invite", "db-9").returncode == PERMISSION_DENIED

    token = first.ok("invite", "--user=shop")["token"]
    assert "--force" in refusal(machine.ctl("join", token), ALREADY_EXISTS)
    own = write(machine.home / ".config/raftkv/client.conf", "[Client]", "Endpoints=192.0.2.11:4711")
    machine.ok("join", "--force", token)
    assert machine.ok("whoami")["roles"] == ["app"] and own.read_text().startswith("[Client]")

    place = machine.directory / "of an application"
    place.mkdir(0o700)
    os.chown(place, 4711, 4711)
    machine.ok("join", f"--directory={place}", first.ok("invite", "--user=other")["token"])
    owners = {file.name: file.stat().st_uid for file in place.iterdir()}
    assert set(owners) - {"ca.crl"} == {"ca.crt", "tls.crt", "tls.key", "key-host", "client.conf"}
    assert set(owners.values()) == {4711}
    assert machine.ok(f"--config={place}/client.conf", "whoami")["user"] == "other"


def test_root_has_only_the_rights_of_the_user_whose_directory_it_sets_up(first, machine):
    secret = machine.directory / "secret"
    openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", secret)
    write(secret, "raftkvctl join", secret.read_text())
    os.chown(secret, 0, 4712)
    secret.chmod(0o640)
    place = machine.directory / "place"
    place.mkdir(0o700)
    os.chown(place, 4711, 4711)
    (place / "unfinished").symlink_to(secret)
    token = first.ok("invite", "--user=linker")["token"]
    result = machine.ctl("join", f"--directory={place}", token, wrapper=["setpriv", "--groups=4712"])
    assert "unfinished" in result.stderr and "Permission denied" in result.stderr
    assert [file.name for file in place.iterdir()] == ["unfinished"]


def test_the_only_private_key_that_reaches_another_machine_is_that_of_the_ca(first, machine):
    def has_copy(other, key):
        body = key.read_bytes().splitlines()[1:-1]
        forms = b"\n".join(body), base64.b64decode(b"".join(body))
        logs = [path.read_bytes() for path in other.data.glob("*/log/log.*")]
        assert logs
        return any(form in content for content in [*files(other).values(), *logs] for form in forms)

    set_up(machine, "join", first.ok("invite", machine.name)["token"])
    machine.ok("join", first.ok("invite", "--user=admin")["token"])
    assert has_copy(machine, first.etc / "authority/ca.key")
    for owner, other in (first, machine), (machine, first):
        assert not has_copy(other, owner.etc / owner.name / "tls.key")
        assert not has_copy(other, owner.home / ".config/raftkv/tls.key")


def test_a_refused_token_leaves_nothing_behind(first, machine):
    def refused(token, status=PERMISSION_DENIED):
        message = refusal(machine.ctl("join", token), status)
        assert [path.name for path in machine.etc.iterdir()] == [f"{machine.name}.conf.d"]
        return message

    invitation = first.ok("invite", machine.name, "--ttl=10min")
    token = invitation.pop("token")
    assert invitation in first.ok("invitation", "list")["invitations"]
    assert "altered" in refused(token[:-4], INVALID_ARGUMENT)
    assert first.ok("invitation", "revoke", machine.name)["state"] == "revoked"
    assert "revoked" in refused(token)
    assert "no open invitation" in first.ctl("invitation", "revoke", machine.name).stderr

    invitation = first.ok("invite", machine.name)
    machine.ok("join", invitation["token"])
    wipe(machine)
    assert "used" in refused(invitation["token"])
    assert "was used" in refusal(first.ctl("invitation", "revoke", invitation["id"]), 7)


def test_a_server_of_another_cluster_is_not_given_the_token(network, first, machine):
    set_up(machine, "init")
    token = machine.ok("invite", "--user=alice")["token"]
    machine.stop(machine.name)
    wipe(machine)
    shutil.rmtree(machine.data / machine.name)
    set_up(machine, "init")
    place = first.directory / "alice"
    assert "another cluster" in first.ctl("join", f"--directory={place}", token).stderr
    assert list(place.iterdir()) == []


def test_invite_warns_while_access_control_is_off(first):
    assert "Access control is off" not in first.ctl("invite", "db-99").stderr
    first.ok("auth", "disable")
    result = first.ctl("invite", "db-99")
    first.ok("auth", "enable")
    first.ok("invitation", "revoke", "db-99")
    assert result.returncode == 0 and "Access control is off" in result.stderr


def test_wrong_usage_is_refused(first):
    of_invite = ["invite", "invite a --user=b", "invite a --role=b", "invitation revoke"]
    for line in [*of_invite, "join a b", "--user=a init", "init --port=0"]:
        assert first.ctl(*line.split()).returncode == 2, line


# Interruptions


def interrupt_the_files(machine, command):
    """Kills the command at each step of writing its files. A step has two calls of fsync(): one for the file
    before it gets its name, and one for the directory afterwards."""
    for number in itertools.count(1, 2):
        wipe(machine)
        words = command()
        if not killed_at(machine, "fsync", number, *words):
            assert number > 8
            return words
        machine.ok(*words)
        suffixes = {path.suffix for path in files(machine)}
        assert suffixes <= {"", ".conf", ".crl", ".crt", ".key"}, "a temporary file is left"
        check = run(*machine.enter, RAFTKVD, "--check-config", machine.name)
        assert (check.returncode, check.stderr) == (0, "")


def interrupt_the_requests(machine, words):
    """Kills the command repeatedly. Each run may send one message more than the one before."""
    machine.launch(machine.name)
    marker = machine.etc / machine.name / "unfinished"
    for number in range(1, 200):
        # A run also ends early, and unfinished, if the node is too slow to answer its probe.
        if not killed_at(machine, "sendto", number, *words) and not marker.exists():
            break
    assert number > 3 and not marker.exists() and machine.ok(*words)["finished"]


def test_init_can_be_repeated_after_an_interruption_at_any_step(machine):
    interrupt_the_requests(machine, interrupt_the_files(machine, lambda: ["init"]))
    assert machine.ok("whoami") == {"user": "admin", "roles": ["admin"], "administers": True, "open": False}


def test_join_can_be_repeated_after_an_interruption_at_any_step(first, machine):
    words = interrupt_the_files(machine, lambda: ["join", first.ok("invite", machine.name)["token"]])
    interrupt_the_requests(machine, words)
    assert roles(machine)[machine.name] == "voter"


def test_the_join_of_a_user_can_be_repeated_too(first, machine):
    for number in itertools.count(1, 2):
        wipe(machine)
        token = first.ok("invite", "--user=bob")["token"]
        if not killed_at(machine, "fsync", number, "join", token):
            break
        machine.ok("join", token)
        assert machine.ok("whoami")["user"] == "bob"
    assert number > 8
