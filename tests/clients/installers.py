"""Three members of raftkv-etcd with TLS, configured in the forms that etcd's installers generate.

Each member has its own loopback address and ports. It runs the command of the guide's drop-in."""

import json
import re
import shlex

import yaml
from patroni.version import __version__ as PATRONI_VERSION

from documents import blocks, section
from lib.certificates import Authority
from lib.cluster import free_port
from lib.etcd_command import RAFTKV_ETCD
from lib.waiting import LIMIT, wait_until

PATRONI_GUIDE = "docs/guide/patroni.md#autobase-and-pigsty"
ETCDCTL = ("etcdctl", f"--dial-timeout={LIMIT}s", f"--command-timeout={LIMIT}s")
EVERY_HOST = "DNS:localhost,IP:127.0.0.1,IP:127.0.0.11,IP:127.0.0.12,IP:127.0.0.13"


class Member:
    def __init__(self, directory, name, number):
        self.name, self.host = name, f"127.0.0.{10 + number}"
        self.port = free_port()
        self.address = f"{self.host}:{self.port}"
        self.url, self.peer_url = f"https://{self.address}", f"https://{self.host}:{free_port()}"
        self.listen = f"{self.url},https://127.0.0.1:{self.port}"
        self.etc, self.data = directory / f"{name}.etc", directory / f"{name}.data"
        self.data.mkdir(mode=0o700)
        self.program = None


def files_in(directory):
    """The CA, the certificate and the key."""
    return [str(directory / name) for name in ("ca.crt", "tls.crt", "tls.key")]


class Installation:
    """The base class of the installers. A subclass defines `guide`, `name_pattern`, `token`, sign(member),
    and configure(member), which returns the member's environment."""

    login = ()

    def __init__(self, programs):
        self.programs = programs
        self.authority = Authority(programs.directory)
        self.members = [Member(programs.directory, self.name_pattern.format(n), n) for n in (1, 2, 3)]
        for member in self.members:
            self.sign(member)
            self.start(member)
        self.wait_until_healthy()

    @property
    def initial_cluster(self):
        return ",".join(f"{member.name}={member.peer_url}" for member in self.members)

    def start(self, member):
        [drop_in] = blocks(section(*self.guide), "ini")
        program, *words = shlex.split(drop_in.splitlines()[-1].removeprefix("ExecStart="))
        assert program == "/usr/bin/raftkv-etcd"
        words = [word.replace("/etc/etcd", str(member.etc)) for word in words]
        variables = [f"ETCD_{name}={value}" for name, value in self.configure(member).items()]
        command = ["env", f"--chdir={member.data}", *variables, RAFTKV_ETCD, *words]
        member.program = self.programs.start(member.name, *command)

    def running(self):
        return [member for member in self.members if member.program.process.poll() is None]

    def etcdctl(self, *words, members=None):
        authority, certificate, key = files_in(self.members[0].etc)
        endpoints = ",".join(member.url for member in members or self.running())
        tls = [f"--cacert={authority}", f"--cert={certificate}", f"--key={key}"]
        return self.programs.run(*ETCDCTL, f"--endpoints={endpoints}", *tls, *self.login, *words)

    def page(self, member, path):
        """Fetches `path` from the member with curl. Returns the body, or curl's error message."""
        authority, certificate, key = files_in(member.etc)
        tls = ["--cacert", authority, "--cert", certificate, "--key", key]
        return self.programs.run("sh", "-c", '"$@" 2>&1 || :', "sh", "curl", "-sS", *tls, member.url + path)

    def wait_until_healthy(self):
        for member in self.members:
            member.program.wait_until("it is healthy", lambda: '"true"' in self.page(member, "/health"))

    def leader(self):
        def find():
            pages = {member: self.page(member, "/metrics") for member in self.running()}
            return [member for member in pages if re.search("^etcd_server_is_leader 1", pages[member], re.M)]

        return wait_until("there is a leader", find)[0]

    def environment(self, member):
        """The settings that both kubespray and Autobase give a member."""
        variables = {
            "NAME": member.name,
            "DATA_DIR": member.data,
            "LISTEN_CLIENT_URLS": member.listen,
            "ADVERTISE_CLIENT_URLS": member.url,
            "LISTEN_PEER_URLS": member.peer_url,
            "INITIAL_ADVERTISE_PEER_URLS": member.peer_url,
            "INITIAL_CLUSTER": self.initial_cluster,
            "INITIAL_CLUSTER_STATE": "new",
            "INITIAL_CLUSTER_TOKEN": self.token,
            "ELECTION_TIMEOUT": 5000,
        }
        for name, file in zip(("TRUSTED_CA_FILE", "CERT_FILE", "KEY_FILE"), files_in(member.etc)):
            variables[name] = variables[f"PEER_{name}"] = file
        return variables

    def patroni_settings(self):
        """Returns Patroni's section etcd3."""
        files = self.authority.sign(self.programs.directory / "patroni", "shop-1", usage=None)
        (files / "tls.key").chmod(0o644)  # Patroni runs as another user
        hosts = ",".join(member.address for member in self.members)
        return {"hosts": hosts, "protocol": "https"} | dict(zip(("cacert", "cert", "key"), files_in(files)))

    def member_urls(self):
        listed = json.loads(self.etcdctl("member", "list", "--write-out=json"))["members"]
        return {member["name"]: member["clientURLs"] + member["peerURLs"] for member in listed}


class Kubespray(Installation):
    """Every certificate names all hosts. Once the cluster runs, its state becomes "existing"."""

    guide, name_pattern, token = (
        ("docs/guide/kubernetes.md#with-kubespray", "# With kubespray"),
        "etcd{}",
        "k8s_etcd",
    )

    def sign(self, member):
        self.authority.sign(member.etc, f"etcd-member-{member.name}", hosts=EVERY_HOST)

    def configure(self, member):
        metrics = free_port()
        return self.environment(member) | {
            "INITIAL_CLUSTER_STATE": "existing" if member.program else "new",
            "HEARTBEAT_INTERVAL": 250,
            "CLIENT_CERT_AUTH": "true",
            "PEER_CLIENT_CERT_AUTH": "True",
            "METRICS": "basic",
            "LISTEN_METRICS_URLS": f"http://{member.host}:{metrics},http://127.0.0.1:{metrics}",
            "PROXY": "off",
            "LOG_LEVEL": "info",
            "AUTO_COMPACTION_RETENTION": 8,
            "QUOTA_BACKEND_BYTES": 2 << 30,
            "MAX_REQUEST_BYTES": 1536 << 10,
            "SNAPSHOT_COUNT": 100000,
            "MAX_SNAPSHOTS": 5,
            "MAX_WALS": 5,
            "EXPERIMENTAL_INITIAL_CORRUPT_CHECK": "True",
            "EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL": "5s",
        }


class Autobase(Installation):
    """The members are named after their hosts and share one certificate. The data directory is also a home
    directory, with a .profile."""

    guide, name_pattern, token = (PATRONI_GUIDE, "## Autobase"), "pg-node{:02}", "etcd-shop"

    def sign(self, member):
        member.etc = self.members[0].etc
        if member is self.members[0]:
            self.authority.sign(member.etc, "etcd", hosts=EVERY_HOST)
        (member.data / ".profile").touch()

    def configure(self, member):
        return self.environment(member) | {
            "HEARTBEAT_INTERVAL": 1000,
            "INITIAL_ELECTION_TICK_ADVANCE": "false",
            "AUTO_COMPACTION_RETENTION": 1,
            "CLIENT_CERT_AUTH": "false",
            "PEER_CLIENT_CERT_AUTH": "false",
            "TLS_MIN_VERSION": "TLS1.2",
        }


class Pigsty(Installation):
    """A YAML file, and certificates without a purpose. Clients need a certificate and a password."""

    guide, name_pattern, token = (PATRONI_GUIDE, "## Pigsty"), "etcd-{}", "etcd"

    def __init__(self, programs):
        super().__init__(programs)
        self.etcdctl("user", "add", "root", "--new-user-password=Root.Secret")
        self.etcdctl("auth", "enable")
        self.login = ["--user=root:Root.Secret"]

    def sign(self, member):
        hosts = f"IP:127.0.0.1,DNS:localhost,IP:{member.host},DNS:{member.name}"
        self.authority.sign(member.etc, member.name, usage=None, hosts=hosts)

    def configure(self, member):
        files = dict(zip(("trusted-ca-file", "cert-file", "key-file"), files_in(member.etc)))
        settings = {
            "name": member.name,
            "data-dir": str(member.data),
            "listen-client-urls": member.listen,
            "advertise-client-urls": member.url,
            "listen-peer-urls": member.peer_url,
            "initial-advertise-peer-urls": member.peer_url,
            "initial-cluster": self.initial_cluster,
            "initial-cluster-state": "new",
            "initial-cluster-token": self.token,
            "election-timeout": 1000,
            "heartbeat-interval": 100,
            "quota-backend-bytes": 8 << 30,
            "auto-compaction-mode": "periodic",
            "auto-compaction-retention": "24h",
            "client-transport-security": files,
            "peer-transport-security": dict(files),
        }
        (member.etc / "etcd.conf").write_text(yaml.safe_dump(settings))
        return {}

    def patroni_settings(self):
        self.etcdctl("role", "add", "shop")
        self.etcdctl("role", "grant-permission", "shop", "--prefix=true", "readwrite", "/service/shop/")
        self.etcdctl("user", "add", "shop", "--new-user-password=shop")
        self.etcdctl("user", "grant-role", "shop", "shop")
        settings = super().patroni_settings() | {"username": "shop", "password": "shop"}
        # Pigsty has a newer Patroni than Debian 12. Set use_proxies for older versions, which would otherwise
        # list the members before they log in.
        return settings | {"use_proxies": [*map(int, PATRONI_VERSION.split("."))] < [4, 1, 1]}


INSTALLERS = [Kubespray, Autobase, Pigsty]
