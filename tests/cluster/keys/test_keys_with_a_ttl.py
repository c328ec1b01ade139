"""Puts with a TTL, through each interface: when the key expires, and that no leases are left behind."""

import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from lib import figures, python_package
from lib.bus import BusError
from lib.client import Refused
from lib.cluster import RAFTKV_BENCH, RAFTKVCTL, environment, run
from lib.ctl import Ctl
from lib.locks import Program, endpoints
from lib.small_disks import needs_mounts, own_disk
from lib.tokens import fast_password
from lib.values import MIB
from lib.waiting import LIMIT, SANITIZED, wait_until

TOKEN = fast_password()
HOUR = 3600


class Site:
    """One node with the users "shop", "other" and "agent". The user "agent" may only write."""

    def __init__(self, cluster, stack):
        self.node, self.stack = cluster.leader(), stack
        self.token = cluster.directory / "token"
        self.token.write_text(TOKEN)
        self.token.chmod(0o600)
        self.admin = stack.enter_context(self.node.client())
        for user, role in ("admin", "admin"), ("shop", "app"), ("other", "app"), ("agent", "writer"):
            self.admin.call("set_user", user=dict(name=user, roles=[role]), password=TOKEN)
        self.admin.call("set_role", role=dict(name="admin", administer=True))
        self.admin.call("authenticate", user="admin", password=TOKEN)
        for role, read in ("app", True), ("writer", False):
            permission = dict(range=dict(prefix=b"app/"), read=read, write=True)
            self.admin.call("set_role", role=dict(name=role, permissions=[permission]))

    def login(self, user):
        return f"--endpoints={self.node.client_address}", f"--user={user}", f"--password-file={self.token}"

    def store(self, user):
        options = dict(config="none", user=user, password=TOKEN, timeout=LIMIT)
        return self.stack.enter_context(python_package.load().Client(self.node.client_address, **options))

    def leases(self):
        """The leases by ID, except for the clients' sessions, whose TTLs are shorter."""
        return {lease.id: lease for lease in self.admin.call("leases").leases if lease.ttl_ms >= HOUR * 1000}

    def lease_of(self, key):
        return self.admin.call("get", key=key.encode()).item.lease

    def wait_for_leases_of(self, *keys):
        wait_until("only the keys have leases", lambda: self.leases().keys() == set(map(self.lease_of, keys)))

    def age(self, lease):
        """Waits until the lease has lost some time, and returns the remaining time."""
        full = self.leases()[lease].ttl_ms
        wait_until("time has passed", lambda: self.leases()[lease].remaining_ms < full - 300)
        return self.leases()[lease].remaining_ms


@pytest.fixture
def site(make_cluster, monkeypatch):
    monkeypatch.setenv("RAFTKV_TLS", "no")
    with ExitStack() as stack:
        yield Site(make_cluster(1, ["LogWrites=app/"]), stack)


def put_by_raftkvctl(site, user):
    def put(key, ttl, if_value=None):
        condition = [f"--if-value={if_value}"] if if_value else []
        result = run(RAFTKVCTL, *site.login(user), "put", key, "up", f"--ttl={ttl}", *condition)
        assert result.returncode == 0 or "CompareFailed" in result.stderr, result.stderr
        return result.returncode == 0

    return put


def put_by_python(site, user):
    raftkv, store = python_package.load(), site.store(user)

    def put(key, ttl, if_value=None):
        try:
            return bool(store.put(key, "up", ttl=ttl, only_if=if_value and raftkv.Value(key, "==", if_value)))
        except raftkv.CompareFailed:
            return False

    return put


@pytest.fixture(params=[put_by_raftkvctl, put_by_python])
def put_as(request, site):
    """put_as(user) is a function that returns whether its put has taken effect."""
    return lambda user: request.param(site, user)


@pytest.mark.parametrize("user", ["shop", "agent"])
def test_a_repeated_put_renews_one_lease(site, put_as, user):
    put = put_as(user)
    put("app/seen", HOUR)
    [lease], said = site.leases(), len(site.node.said())
    before = site.age(lease)
    wait_until("it is renewed", lambda: put("app/seen", HOUR) and site.leases()[lease].remaining_ms > before)
    assert list(site.leases()) == [lease] == [site.lease_of("app/seen")]
    assert "Refused" not in site.node.said()[said:]


def test_a_repeated_put_is_one_entry_and_one_message(site):
    site.admin.put(b"app/seen", b"", ttl_ms=HOUR * 1000)
    revisions = [site.admin.put(b"app/seen", b"", ttl_ms=HOUR * 1000).revision for _ in range(21)]
    assert sorted(b - a for a, b in zip(revisions, revisions[1:]))[10] == 1  # the node adds a few of its own
    said = len(site.node.said())
    revision = site.admin.put(b"app/seen", b"", ttl_ms=2 * HOUR * 1000).revision
    site.wait_for_leases_of("app/seen")
    [message] = [line for line in site.node.said()[said:].splitlines() if "app/" in line or "lease" in line]
    assert f"put at revision {revision} " in message


@pytest.mark.parametrize("key", ["app/seen", "app/".ljust(4096, "x")], ids=["short", "longest"])
def test_varying_ttls_and_conditions_leave_no_lease(site, put_as, key):
    put = put_as("shop")
    for ttl, if_value in (0, None), (0, "up"), (0, None), (2, None), (2, None), (1, None), (1, "up"):
        assert put(key, HOUR + ttl, if_value)
        assert site.leases()[site.lease_of(key)].ttl_ms == (HOUR + ttl) * 1000
    site.wait_for_leases_of(key)


@pytest.mark.parametrize("user, ttl", [("shop", HOUR), ("shop", 2 * HOUR), ("other", HOUR)])
def test_a_refused_put_neither_prolongs_the_key_nor_leaves_a_lease(site, put_as, user, ttl):
    put_as("shop")("app/seen", HOUR)
    [lease] = site.leases()
    before = site.age(lease)
    assert not put_as(user)("app/seen", ttl, if_value="down")
    assert site.lease_of("app/seen") == lease and site.leases()[lease].remaining_ms <= before
    site.wait_for_leases_of("app/seen")


def test_users_who_take_turns_leave_no_lease(site, put_as):
    for number, put in enumerate([put_as(user) for user in ("shop", "agent", "other", "admin")] * 2):
        put("app/seen", HOUR + number)
    site.wait_for_leases_of("app/seen")
    assert "Refused" not in site.node.said()


REMOVALS = {
    "delete": ("delete", dict(key=b"app/job")),
    "range": ("delete", dict(range=dict(prefix=b"app/"))),
    "transaction": ("transaction", dict(operations=[dict(delete=dict(range=dict(prefix=b"app/")))])),
    "permanent": ("put", dict(key=b"app/job")),
}


@pytest.mark.parametrize("removal", REMOVALS)
def test_a_lease_ends_when_its_key_leaves_it(site, removal):
    kind, fields = REMOVALS[removal]
    for number in range(40):
        site.admin.put(b"app/job", b"", ttl_ms=(HOUR + number % 3) * 1000, only_if=dict(lease=0))
        site.admin.call(kind, **fields)
    site.wait_for_leases_of()
    assert bool(site.admin.list(b"app/").items) == (removal == "permanent")
    assert Ctl(*site.login("admin")).json("stats")["leases.lapsed"] == 0


def test_a_put_ends_no_lease_that_something_else_may_need(site, put_as):
    put = put_as("admin")
    granted = site.admin.call("grant_lease", ttl_ms=HOUR * 1000).lease
    site.admin.call("put", key=b"app/seen", lease=granted)
    put("app/seen", HOUR)
    shared = site.lease_of("app/seen")
    site.admin.call("put", key=b"app/companion", lease=shared)
    put("app/seen", HOUR + 1)
    put("app/seen", HOUR + 2)
    wait_until("the second lease has ended", lambda: len(site.leases()) == 3)
    assert site.lease_of("app/companion") == shared and granted in site.leases()
    site.admin.delete(b"app/companion")
    wait_until("the shared lease has ended", lambda: shared not in site.leases())


def test_a_put_renews_the_same_lease_after_a_restart_even_if_it_has_other_keys(site):
    put = put_by_raftkvctl(site, "shop")
    put("app/seen", HOUR)
    lease = site.lease_of("app/seen")
    site.admin.call("put", key=b"app/companion", lease=lease)
    site.node.stop()
    site.node.start()
    put("app/seen", HOUR)
    assert Ctl(*site.login("admin")).json("get", "app/seen")["lease"] == lease


def test_keys_whose_leases_would_have_the_same_id_share_none_after_a_restart(make_cluster):
    [node], keys = make_cluster(1).nodes, (b"key/79754", b"key/162659")

    def put(key):
        with node.client() as client:
            client.put(key, b"", ttl_ms=HOUR * 1000)
            return client.call("get", key=key).item.lease

    first = put(keys[0])
    node.stop()
    node.start()
    second = put(keys[1])
    node.stop()
    node.start()
    assert [put(keys[1]), put(keys[0])] == [second, first] and first != second
    with node.client() as client:
        client.call("revoke_lease", lease=first)
        client.call("revoke_lease", lease=second)
    assert put(keys[1]) == first, "the keys do not collide"


def check_that_only_lack_of_space_lets_a_refused_put_renew(site, value):
    def remaining():
        return site.leases()[lease].remaining_ms

    def put(user, *words):
        return run(RAFTKVCTL, *site.login(user), "put", "app/seen", value, f"--ttl={HOUR}", *words).stderr

    lease = site.lease_of("app/seen")
    before = site.age(lease)
    wait_until("it is renewed", lambda: "NoSpace" in put("shop") and remaining() > before)
    before = site.age(lease)
    assert put("shop", "--if-value=down") and put("other") and remaining() <= before
    site.admin.call("remove_role", name="app")
    assert "PermissionDenied" in put("shop") and remaining() <= before


def test_a_put_beyond_the_quota_renews_the_ttl(make_cluster):
    with ExitStack() as stack:
        site = Site(make_cluster(1, ["[Raft]", "QuotaBytes=1M"]), stack)
        put_by_raftkvctl(site, "shop")("app/seen", HOUR)
        site.admin.put(b"filler", bytes(MIB - 1000))
        check_that_only_lack_of_space_lets_a_refused_put_renew(site, 2000 * "x")


@needs_mounts
def test_a_put_on_a_full_disk_renews_the_ttl(make_cluster):
    cluster = make_cluster(0)
    node = cluster.make_node(bootstrap=True)
    with ExitStack() as stack:
        disk = stack.enter_context(own_disk(node))
        node.start()
        cluster.nodes.append(cluster.outsiders.pop())
        site = Site(cluster, stack)
        put_by_raftkvctl(site, "shop")("app/seen", HOUR)
        disk.fill(leave=16 * MIB)
        wait_until("the disk counts as full", lambda: node.status().alarm == "no-space")
        check_that_only_lack_of_space_lets_a_refused_put_renew(site, "up")


def test_no_client_can_take_the_id_of_a_keys_lease(site):
    site.admin.put(b"app/seen", b"", ttl_ms=HOUR * 1000)
    [lease] = site.leases()
    site.admin.call("revoke_lease", lease=lease)
    with pytest.raises(Refused, match="ALREADY_EXISTS.*reserved for keys with a TTL"):
        site.admin.call("grant_lease", lease=lease, ttl_ms=1000)


def test_concurrent_puts_never_lose_the_key_or_a_lease(site):
    store = site.store("shop")

    def put(number):
        store.put("app/seen", bytes(100_000), ttl=HOUR + number % 7)
        return store.get_item("app/seen").lease

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(put, range(40)))
    site.wait_for_leases_of("app/seen")


def test_busctl_and_raftkvctl_over_the_bus_set_keys_that_expire(site):
    node, begun = site.node, time.monotonic()
    options = "1", "ttl_ms", "t", "1000"
    node.bus.call(node.name, "KV.PutWithOptions", "vva{sv}", "s", "app/a", "s", "up", *options)
    Ctl(f"--bus={node.bus.address}", f"--node={node.name}")("put", "app/b", "up", "--ttl=1")
    wait_until("the keys have expired", lambda: not site.admin.list(b"app/").items)
    assert time.monotonic() - begun >= 1


@pytest.mark.parametrize(
    "method, arguments",
    [
        ("PutWithOptions", "vva{sv} s app/a s up 1 ttl_ms t 0"),
        ("Transact", "aa{sv}a(sa{sv})a{sv} 0 1 put 3 key s app/a value s up ttl_ms u 0 0"),
    ],
)
def test_a_ttl_of_zero_over_the_bus_makes_no_permanent_key(site, method, arguments):
    with pytest.raises(BusError, match="A TTL of 0 ms is out of range"):
        site.node.bus.call(site.node.name, f"KV.{method}", *arguments.split())


@pytest.mark.parametrize(
    "fields, complaint",
    [
        (dict(ttl_ms=999), "between 1000 ms and"),
        (dict(ttl_ms=2**64 - 1), "between 1000 ms and"),
        (dict(ttl_ms=1000, lease=7), "only one of ttl_ms, lease and ignore_lease"),
        (dict(ttl_ms=1000, ignore_lease=True), "only one of ttl_ms, lease and ignore_lease"),
        (dict(ttl_ms=1000, ignore_value=True), "needs an existing key"),
    ],
)
def test_an_invalid_put_is_refused(site, fields, complaint):
    with pytest.raises(Refused, match=complaint):
        site.admin.call("put", key=b"app/seen", **fields)


def test_a_put_with_a_ttl_can_depend_on_other_keys(site):
    store, raftkv = site.store("shop"), python_package.load()
    store.put("app/seen", "up", ttl=HOUR, only_if=[raftkv.Missing("app/a"), raftkv.Missing("app/b")])
    with pytest.raises(raftkv.CompareFailed):
        store.put("app/other", "up", ttl=HOUR, only_if=raftkv.Missing("app/seen"))
    site.wait_for_leases_of("app/seen")


def test_an_update_keeps_the_lease_of_another_user(site):
    site.store("other").put("app/vouchers", "100", ttl=HOUR)
    lease = site.lease_of("app/vouchers")
    assert site.store("shop").update("app/vouchers", lambda old: str(int(old) - 1)) == "99"
    assert site.lease_of("app/vouchers") == lease


def use_up_leases(site, client):
    """Logs in as the user "roleless", whose limit of leases is low, and grants leases up to that limit."""
    site.admin.call("set_user", user=dict(name="roleless"), password=TOKEN)
    client.call("authenticate", user="roleless", password=TOKEN)
    for _ in range(1000):
        client.send("grant_lease", ttl_ms=HOUR * 1000)
    assert not any(client.receive().HasField("error") for _ in range(1000))


def test_a_user_at_the_limit_of_leases_is_logged_once_and_counted(site):
    with site.node.client() as client:
        use_up_leases(site, client)
        for _ in range(3):
            with pytest.raises(Refused, match="BUSY"):
                client.call("grant_lease", ttl_ms=HOUR * 1000)
    assert site.node.said().count("Refusing further leases of user roleless") == 1
    assert Ctl(*site.login("admin")).json("stats")["limits.refused"] == 3


@pytest.mark.long
def test_a_user_at_the_limit_can_repeat_a_put_but_not_add_a_key(site):
    with site.node.client() as client:
        client.call("authenticate", user="agent", password=TOKEN)
        client.put(b"app/seen", b"", ttl_ms=HOUR * 1000)
        for size in [999] + [1000] * 249:
            for _ in range(size):
                client.send("grant_lease", ttl_ms=HOUR * 1000)
            assert not any(client.receive().HasField("error") for _ in range(size))
        client.put(b"app/seen", b"", ttl_ms=HOUR * 1000)
        with pytest.raises(Refused, match="BUSY.*limit of 250000 leases"):
            client.put(b"app/new", b"", ttl_ms=HOUR * 1000)


def test_clients_do_not_repeat_a_grant_at_the_limit_of_leases(site):
    def new_refusals():
        counts.append(Ctl(*site.login("admin")).json("stats")["limits.refused"])
        return counts[-1] - counts[-2]

    raftkv, counts = python_package.load(), [0]
    with site.node.client() as client:
        use_up_leases(site, client)
    store = site.store("roleless")
    with pytest.raises(raftkv.PermissionDenied):  # so the put was sent, without a session
        store.put("app/seen", "up")
    assert new_refusals() == 1
    with pytest.raises(raftkv.Busy), store.lock("report", on_lost=raftkv.FINISH_BLOCK):
        pass
    assert new_refusals() == 1
    assert "limit of 1000 leases" in run(RAFTKVCTL, *site.login("roleless"), "lease", "grant", "60").stderr
    assert new_refusals() == 1


@pytest.mark.long
@pytest.mark.skipif(SANITIZED, reason="the sanitizers slow down the loading of the leases")
def test_a_transfer_costs_no_lock_among_a_million_leases(make_cluster, directory):
    cluster = make_cluster(3)
    bench = [RAFTKV_BENCH, "get", endpoints(cluster), "--ttl=86400", "--keys=990000", "--value-size=20"]
    bench += ["--clients=1000", "--pipeline=500", "--seconds=0.5", "--warmup=0"]
    subprocess.run(bench, env=environment(), check=True, timeout=3000)
    words = RAFTKVCTL, endpoints(cluster), "lock", "job", "--", "sh", "-c", "echo; read line < done"
    os.mkfifo(directory / "done")
    with Program(directory, "lock", *words) as holder:
        holder.lines(1)
        for _ in range(3):
            cluster.change("transfer_leadership", name=cluster.followers()[0].name)
            leader, began = cluster.leader(), time.monotonic()
            with leader.client() as client:
                client.call("leases", limit=1)
            figures.record("a million leases are loaded", True, seconds=round(time.monotonic() - began, 1))
            ctl = Ctl(f"--endpoints={leader.client_address}")
            goal = ctl.json("stats")["leases.renewed"] + 4
            wait_until("the lock is renewed", lambda: ctl.json("stats")["leases.renewed"] >= goal, interval=1)
        assert holder.process.poll() is None, holder.said()
        (directory / "done").write_text("\n")
        assert holder.wait() == 0
