"""raftkv-etcd and backup-etcd accept the certificates that the real etcd accepts, and no others."""

import socket
import ssl
import subprocess

import pytest
from cryptography import x509

from admin_client import ETCDCTL
from certificate_table import Table, name_of
from lib.cluster import RAFTKVCTL, run
from lib.etcd_command import Member, initial_cluster
from lib.real_etcd import RealEtcd
from lib.waiting import LIMIT, wait_until

FAST = {"heartbeat-interval": 20, "election-timeout": 200}


@pytest.fixture(scope="module")
def table(tmp_path_factory):
    return Table(tmp_path_factory.mktemp("certificates"))


def presenting(file, protocol=ssl.PROTOCOL_TLS_CLIENT):
    context = ssl.SSLContext(protocol)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    context.load_cert_chain(file)
    return context


def admits(address, file):
    context = presenting(file)
    try:
        with context.wrap_socket(socket.create_connection(address.split(":"), LIMIT)) as stream:
            stream.sendall(b"GET /version HTTP/1.0\r\n\r\n")
            return b" 200 " in stream.recv(100)
    except (ssl.SSLError, ConnectionError):
        return False


def files(file, authorities, prefix=""):
    return {f"{prefix}cert-file": file, f"{prefix}key-file": file, f"{prefix}trusted-ca-file": authorities}


@pytest.fixture
def make_member(directory, table):
    made = []

    def make(file, authorities=table.authorities):
        made.append(Member(directory, f"member{len(made)}", "https"))
        made[-1].settings |= FAST | files(file, authorities) | files(file, authorities, "peer-")
        made[-1].tls = presenting(file)
        return made[-1]

    yield make
    for member in made:
        if member.is_running():
            member.stop()


def test_clients_are_verified_as_by_etcd(table, directory, make_member):
    member = make_member(table.rows["plain"].file)
    member.start()
    expected = {title: row.client is None for title, row in table.rows.items()}
    assert {title: admits(member.client_address, row.file) for title, row in table.rows.items()} == expected

    settings = FAST | files(table.rows["plain"].file, table.authorities)
    flags = [f"--{name}={value}" for name, value in settings.items()]
    with RealEtcd(directory, *flags, scheme="https") as etcd:
        for title, row in table.rows.items():
            if row.portable:
                expected[title] = admits(etcd.etcd_address, row.file)
    assert {title: row.client is None for title, row in table.rows.items()} == expected


def dial(command, file):
    """Runs a command against a server that presents the certificate in `file`. Returns whether the handshake
    completes, and the command's process."""
    context = presenting(file, ssl.PROTOCOL_TLS_SERVER)
    context.set_alpn_protocols(["h2"])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(LIMIT)
        words = command(f"https://127.0.0.1:{listener.getsockname()[1]}")
        process = subprocess.Popen(words, stderr=subprocess.PIPE, text=True)
        with listener.accept()[0] as stream:
            stream.settimeout(LIMIT)
            try:
                context.wrap_socket(stream, server_side=True).close()
                return True, process
            except (ssl.SSLError, ConnectionError):
                return False, process


def test_backup_etcd_verifies_servers_as_etcdctl_does_and_names_the_cause(table, directory):
    trust, copy, wrong = f"--cacert={directory / 'ca.crt'}", directory / "copy", {}
    everything = list(table.rows.values())
    for title, row in table.rows.items():
        trusted = next(each.trusted for each in everything[everything.index(row) :: -1] if each.trusted)
        (directory / "ca.crt").write_bytes(b"".join(ca.pem for ca in trusted))
        accepted, process = dial(lambda url: [RAFTKVCTL, "backup-etcd", trust, url, copy], row.file)
        said = process.communicate(timeout=LIMIT)[1]
        if accepted != (row.server is None) or (row.server or "") not in said:
            wrong[title] = said
        accepted, process = dial(lambda url: [ETCDCTL, trust, f"--endpoints={url}", "get", "key"], row.file)
        process.kill()
        process.communicate()
        if row.portable and accepted != (row.server is None):
            wrong[title] = f"etcdctl accepts it: {accepted}"
    assert wrong == {}


def test_members_with_unusual_certificates_form_a_cluster(table, make_member):
    titles = ["subject of its CA", "second of two CAs of one name", "RSA 1024"]
    titles += ["key usage key_encipherment data_encipherment", "any usage"]
    members = [make_member(table.rows[title].file) for title in titles]
    for member in members:
        member.settings["initial-cluster"] = initial_cluster(members)
        member.launch()
    for member in members:
        member.wait_until_it_answers()
    wait_until("all follow a leader", lambda: all(member.status().leader for member in members))


@pytest.mark.parametrize("title", ["only for clients", "-sha1", "CA:FALSE"])
def test_a_member_starts_with_a_certificate_that_others_refuse_and_warns(table, make_member, title):
    member = make_member(table.rows[title].file)
    member.tls = presenting(table.rows["plain"].file)
    member.start()
    assert table.rows[title].server in member.journal.read_text()


def test_names_are_matched_as_by_etcd(table, make_member):
    ca = table.rows["plain"].trusted[0]

    def client(host):
        table.add(host, [], [table.leaf(ca, name=name_of("Users", "alice"), hosts=[x509.DNSName(host)])])
        return table.rows.pop(host).file

    member = make_member(table.rows["plain"].file)
    member.settings |= {"client-cert-allowed-hostname": "localhost,my_app.cluster", "client-cert-auth": True}
    member.start()
    for host in ("*.cluster", "MY_APP.cluster", "my*.cluster", "*.*", "cluster", "*.my_app.cluster"):
        assert admits(member.client_address, client(host)) == (host in ("*.cluster", "MY_APP.cluster")), host

    file = table.rows["plain"].file
    file.chmod(0o600)
    member.tls = presenting(client("localhost"))
    (member.data / "ca.crt").write_bytes(ca.pem)
    ctl = [RAFTKVCTL, f"--endpoints={member.client_address}", f"--cacert={member.data / 'ca.crt'}"]
    run(*ctl, f"--cert={file}", f"--key={file}", "user", "set", "alice", check=True)
    with member.client() as native:
        assert native.call("who_am_i").user == "alice"
