"""Follows docs/guide/install.md on four fresh hosts, with certificates that live for seconds.
db-2 runs the latest Debian release."""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pytest
from advice import check_advice
from documents import STATUS_ON_TERMINAL, blocks, document, entering, form, section

from application import AS_SHOP, SHOP, Load
from hosts import Failed, Host, wait_until
from roots import pristine_root, suites

LIFETIME = 20  # seconds; half of that must be enough for a renewal, even on a busy machine
ETCD = " --etcd-port=2379"
OPTIONS = {"raftkvctl init": f"{ETCD} --lifetime={LIFETIME}s", "raftkvctl join": ETCD}
# The guides do not show this line, because their cluster has the default lifetime.
COPIED = f"raftkvctl: Copied the cluster's settings: CertificateLifetimeSec={LIFETIME}s.\n"
# raftkvctl prints this only if the old certificate is still valid. That of db-1 expires while db-1 is off,
# and a removed node soon stops renewing its own.
REVOKED = "raftkvctl: Revoked the old certificate of admin, and with it any copies.\n"
# What Patroni's etcd3 driver does to hold the leader key. Prints when the node's certificate expires.
PATRONI = """
import base64, http.client, json, ssl, sys

directory, host = sys.argv[1:]
context = ssl.create_default_context(cafile=f"{directory}/ca.crt")
context.load_cert_chain(f"{directory}/tls.crt", f"{directory}/tls.key")
connection = http.client.HTTPSConnection(host, 2379, context=context)

def post(path, **body):
    connection.request("POST", f"/v3/{path}", json.dumps(body))
    response = connection.getresponse()
    text = response.read()
    assert response.status == 200, text
    return json.loads(text)

key, value = (base64.b64encode(text).decode() for text in (b"app/leader", b"pg1"))
members = post("cluster/member/list")["members"]
assert all(url.startswith("https://") for member in members for url in member.get("clientURLs", []))
expires = ssl.cert_time_to_seconds(connection.sock.getpeercert()["notAfter"])
lease = post("lease/grant", TTL=30)["ID"]
absent = {"key": key, "target": "CREATE", "create_revision": 0}
put = {"request_put": {"key": key, "value": value, "lease": lease}}
assert post("kv/txn", compare=[absent], success=[put])["succeeded"]
assert int(post("lease/keepalive", ID=lease)["result"]["TTL"]) == 30
assert post("kv/range", key=key)["kvs"][0]["value"] == value
post("lease/revoke", ID=lease)
print(expires)
"""
PROXY = "raftkv-proxy@etc-shop-raftkv.service"
# Sets app/proxied to "yes".
PUT = """
import sys, urllib.request
body = b'{"key": "YXBwL3Byb3hpZWQ=", "value": "eWVz"}'
print(urllib.request.urlopen(f"{sys.argv[1]}/v3/kv/put", body).read())
"""


class Site:
    """The machines of the guide. The application runs on the one that later becomes db-4."""

    def __init__(self, hosts):
        self.hosts = {f"db-{number}": host for number, host in enumerate(hosts, 1)}
        self.web = hosts[3]
        self.token = None
        self.tokens = []

    def follow(self, block):
        for name, command, shown in re.findall(r"^([\w-]+)# (.*)\n((?:(?![\w-]+# ).*\n)*)", block, re.M):
            host = self.hosts.get(name, self.web)
            command += OPTIONS.get(command.removesuffix(" > /dev/null"), "")
            script = f"{{ {entering(command, self.token)}; }} 2>&1"
            said = host.run("bash", "-c", script)
            check_advice(command, said)
            if command.startswith("raftkvctl join") and "--directory" not in command:
                assert COPIED in said
                said = said.replace(COPIED, "")
            if found := re.search(r"raftkv_invite_\w+", said):
                self.token = found[0]
                self.tokens.append(self.token)
            if command == "raftkvctl status":  # a member may not have met the others yet
                wait_until(shown, lambda: forms(host.run("bash", "-c", STATUS_ON_TERMINAL)) == forms(shown))
            else:
                said, shown = said.replace(REVOKED, ""), shown.replace(REVOKED, "")
                assert forms(said) == forms(shown), f"{command}: {said}"

    def follow_page(self, name):
        """Follows the page down to its first heading."""
        for block in blocks(document(f"docs/guide/{name}").partition("\n## ")[0], "console"):
            self.follow(block)

    def patroni(self, name):
        """Runs the script PATRONI against the node `name`. Returns the time at which that node's certificate
        expires."""
        return int(self.web.run("python3", "-c", PATRONI, SHOP, self.hosts[name].address, user="www-data"))

    def shop_expires(self):
        return expiry_of(self.web, SHOP)


def expiry_of(host, directory):
    shown = json.loads(host.run("raftkvctl", "-o", "json", "certificate", "show", f"{directory}/tls.crt"))
    return datetime.fromisoformat(shown["certificates"][0]["until"]).timestamp()


def of_guide(heading):
    return blocks(section("docs/guide/install.md#debian-and-ubuntu", heading), "console")


def forms(text):
    return [form(re.sub(r"raftkv_invite_\S+", "TOKEN", line)) for line in text.splitlines()]


@pytest.fixture(scope="module")
def site(work, root, bare_hosts, packages):
    roots = [root, pristine_root(suites()[-1]), root, root]
    hosts = [Host(work, path, number) for number, path in enumerate(roots, 21)]

    def prepare(number, host):
        packages.install(host)
        host.run("hostname", f"db-{number}")
        host.write("/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 db-{number}\n")
        host.write(f"/etc/raftkv/db-{number}.conf.d/patient.conf", "[Raft]\nElectionTimeoutSec=3s\n")

    for host in hosts:
        host.boot()
    with ThreadPoolExecutor() as pool:
        list(pool.map(prepare, range(1, 5), hosts))
    yield Site(hosts)
    for host in hosts:
        host.scrap()


def set_up_the_cluster(site):
    init, second, use = of_guide("## Set up a cluster")
    for block in (init, second, second.replace("db-2", "db-3"), use):
        site.follow(block)
    for name in ("db-1", "db-2", "db-3"):
        host = site.hosts[name]
        assert host.run("systemctl", "is-enabled", f"raftkv@{name}.service") == "enabled\n"
        assert "Bootstrap" not in host.run("cat", f"/etc/raftkv/{name}.conf")
        assert host.run("raftkvctl", "auth", "status") == "enabled\n"
        host.fails("cat", "/etc/raftkv/authority/ca.key", user="nobody")
        host.fails("raftkvctl", "get", "greeting", user="nobody")
        plain = site.web.fails("raftkvctl", f"--endpoints={host.address}:4711", "status")
        assert "requires TLS" in plain.output


def start_the_proxy(site):
    """Returns a function that writes through the proxy, as the given account."""
    text = section("docs/guide/programs.md#through-the-proxy", "## Start the proxy")
    site.web.run(*re.search("systemctl enable .*", text)[0].split())
    url = re.search("Environment=ETCD_ENDPOINTS=(.*)", text)[1]
    return lambda user: site.web.run("python3", "-c", PUT, url, user=user)


def check_the_proxy(site, put):
    wait_until("a write through the proxy succeeds", lambda: put("www-data"))
    assert site.hosts["db-1"].run("raftkvctl", "get", "app/proxied") == "yes\n"
    with pytest.raises(Failed):
        put("nobody")
    wait_until("it logs the refusal", lambda: "Refused a program" in site.web.journal(f"--unit={PROXY}"))
    assert site.web.show(PROXY, "NRestarts") == "0"
    site.web.run("systemctl", "disable", "--now", PROXY)


def refuse_bad_tokens(site):
    def refusal(token):
        return site.web.fails("raftkvctl", "join", "-", input=token).output

    first = site.hosts["db-1"]
    brief = first.run("raftkvctl", "invite", "late", "--ttl=1s")
    assert "used" in refusal(site.tokens[0])
    assert "altered" in refusal(brief[:40] + ("a" if brief[40] != "a" else "b") + brief[41:])
    wait_until("it has expired", lambda: "expired" in first.run("raftkvctl", "invitation", "list"))
    assert "expired" in refusal(brief)
    assert site.web.run("ls", "/etc/raftkv") == "conf.d\ndb-4.conf.d\n"


def refuse_a_foreign_token(site):
    """db-1 comes back as the first node of another cluster."""
    first, second = site.hosts["db-1"], site.hosts["db-2"]
    first.boot()
    wait_until("it knows of its removal", lambda: first.show("raftkv@db-1.service", "ExecMainStatus") == "3")
    site.follow_page("members.md#retire-a-machine")
    assert first.run("sh", "-c", "find /etc/systemd/system -name 'raftkv*@*'; ls /var/lib/raftkv") == ""
    first.run("raftkvctl", "init", "--name=other")
    token = first.run("raftkvctl", "invite", "db-2")
    assert "already has data" in second.fails("raftkvctl", "join", token.strip()).output
    token = first.run("raftkvctl", "invite", "db-5")
    assert "CA of another cluster" in second.fails("raftkvctl", "join", "--port=4721", token.strip()).output
    assert "Removed db-2 from its cluster." in second.run("raftkvctl", "leave", "--yes")
    assert "db-2" not in site.hosts["db-3"].run("raftkvctl", "members")


def test_the_guide_leads_to_a_cluster_that_outlives_its_certificates_and_its_first_host(site):
    set_up_the_cluster(site)
    site.follow_page("install.md#add-an-application-or-a-person")
    assert "may not read" in site.web.fails(*AS_SHOP, "get", "greeting", user="www-data").output
    put = start_the_proxy(site)

    with Load(site.web) as load:
        expiries = [site.patroni(name) for name in ("db-1", "db-2", "db-3")] + [site.shop_expires()]
        refuse_bad_tokens(site)
        wait_until("all first certificates have expired", lambda: time.time() > max(expiries) + 1)
        assert site.hosts["db-1"].run("raftkvctl", "whoami").split()[3] == "admin"
        check_the_proxy(site, put)
        site.hosts["db-1"].power_off()
        lost, written = time.time(), load.written
        wait_until("writes go on", lambda: load.written > written + 1 or load.failures)
        site.follow_page("members.md#replace-a-machine")

        def renewed():
            times = [site.patroni(name) for name in ("db-2", "db-3", "db-4")] + [site.shop_expires()]
            return min(times) > lost + LIFETIME

        wait_until("all certificates are newer than the loss", lambda: load.failures or renewed())
    assert not load.failures
    assert site.web.run("raftkvctl", "get", "app/count") == f"{load.written}\n"
    for name in ("db-2", "db-3"):
        assert site.hosts[name].show(f"raftkv@{name}.service", "NRestarts") == "0"
    wait_until("root's certificate on db-1 has expired", lambda: time.time() > lost + LIFETIME + 1)
    refuse_a_foreign_token(site)
