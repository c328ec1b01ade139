"""Repeated puts with a TTL, by raftkvctl and by the Python package, leave no leases behind."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from lib import python_package
from lib.client import Refused
from lib.cluster import RAFTKVCTL, run
from lib.ctl import Ctl
from lib.releases import LAST_0_1, build_release
from lib.waiting import LIMIT, wait_until

TOKEN = "raftkv-token-" + "7" * 64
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


@pytest.fixture
def site(make_cluster, monkeypatch):
    monkeypatch.setenv("RAFTKV_TLS", "no")
    with ExitStack() as stack:
        yield Site(make_cluster(1), stack)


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
    wait_until("time has passed", lambda: site.leases()[lease].remaining_ms < HOUR * 1000 - 300)
    before = site.leases()[lease].remaining_ms
    wait_until("it is renewed", lambda: put("app/seen", HOUR) and site.leases()[lease].remaining_ms > before)
    assert list(site.leases()) == [lease] == [site.lease_of("app/seen")]
    assert "Refused" not in site.node.said()[said:]


@pytest.mark.parametrize("key", ["app/seen", "app/".ljust(4096, "x")], ids=["short", "longest"])
def test_varying_ttls_and_conditions_leave_at_most_one_unused_lease(site, put_as, key):
    put = put_as("shop")
    for ttl, if_value in (0, None), (0, "up"), (0, None), (2, None), (2, None), (1, None), (1, "up"):
        assert put(key, HOUR + ttl, if_value)
        leases = site.leases()
        assert len(leases) <= 2 and leases[site.lease_of(key)].ttl_ms == (HOUR + ttl) * 1000


def test_a_refused_put_neither_prolongs_the_key_nor_leaves_a_lease(site, put_as):
    put = put_as("shop")
    put("app/seen", HOUR)
    [lease] = site.leases()
    wait_until("time has passed", lambda: site.leases()[lease].remaining_ms < HOUR * 1000 - 300)
    before = site.leases()[lease].remaining_ms
    assert not put("app/seen", HOUR, if_value="down")
    assert list(site.leases()) == [lease] and site.leases()[lease].remaining_ms <= before


def test_two_users_who_take_turns_have_one_lease_each(site, put_as):
    for put in [put_as("shop"), put_as("other")] * 3:
        put("app/seen", HOUR)
    assert len(site.leases()) == 2


@pytest.mark.parametrize("difference", [0, 60])
def test_two_users_reuse_their_leases_whatever_lease_the_key_had(site, put_as, difference):
    shop, other = put_as("shop"), put_as("other")
    shop("app/seen", 2 * HOUR)
    shop("app/seen", 3 * HOUR)
    earlier = site.leases().keys()
    for _ in range(3):
        other("app/seen", HOUR)
        shop("app/seen", HOUR + difference)
    assert len(site.leases().keys() - earlier) == 2


@pytest.mark.parametrize("route", ["port", "bus"])
def test_raftkvctl_reuses_the_lease_of_an_administrator_who_takes_turns_with_a_user(site, route):
    bus = f"--bus={site.node.bus.address}", f"--node={site.node.name}"
    ctl, shop = Ctl(*(bus if route == "bus" else site.login("admin"))), put_by_raftkvctl(site, "shop")
    for _ in range(3):
        shop("app/seen", HOUR)
        ctl("put", "app/seen", "up", f"--ttl={2 * HOUR}")
    assert len(site.leases()) == 2


@pytest.mark.parametrize("user", ["shop", "agent"])
def test_new_python_clients_reuse_the_lease_of_an_administrator_who_takes_turns_with_a_user(site, user):
    for _ in range(3):
        put_by_python(site, user)("app/seen", HOUR)
        put_by_python(site, "admin")("app/seen", 2 * HOUR)
    assert len(site.leases()) == 2


@pytest.mark.parametrize("user", ["shop", "admin"])
def test_new_python_clients_revoke_the_lease_that_they_replace(site, user):
    for number in range(4):
        put_by_python(site, user)("app/seen", HOUR + number)
    assert len(site.leases()) == 2


@pytest.mark.parametrize("users", [["agent"], ["shop", "other"], ["admin", "agent"]], ids="+".join)
def test_a_python_client_revokes_its_last_lease_if_the_replacing_put_cannot(site, users):
    for number, put in enumerate([put_by_python(site, user) for user in users] * 5):
        put("app/seen", HOUR + number)
        assert site.leases()[site.lease_of("app/seen")].ttl_ms == (HOUR + number) * 1000
    assert len(site.leases()) == 2 * len(users)


@pytest.mark.parametrize("step, is_conditional, left", [(0, False, 1), (1, False, 2), (0, True, 1)])
def test_a_python_client_leaves_no_leases_if_it_deletes_the_key_each_time(site, step, is_conditional, left):
    store, missing = site.store("shop"), python_package.load().Missing("app/job")
    for number in range(5):
        store.put("app/job", "running", ttl=HOUR + step * number, only_if=missing if is_conditional else None)
        assert store.delete("app/job")
    assert len(site.leases()) == left


def test_a_python_client_keeps_its_last_lease_if_another_key_has_it(site):
    put = put_by_python(site, "agent")
    put("app/seen", HOUR)
    put("app/seen", HOUR + 1)
    shared = site.lease_of("app/seen")
    site.admin.call("put", key=b"app/companion", lease=shared)
    put("app/seen", HOUR + 2)
    assert site.lease_of("app/companion") == shared


def test_a_python_client_remembers_only_the_keys_that_it_has_put_last(site, monkeypatch):
    monkeypatch.setattr(python_package.load()._key_lease, "REMEMBERED_KEYS", 2)
    store = site.store("agent")
    for number in range(5):
        store.put("app/seen", "up", ttl=HOUR + number)
        store.put(f"app/{number}", "up", ttl=HOUR)
    assert len(site.leases()) == 2 + 5 and len(store._driver.last_leases) == 2


def test_a_put_ends_no_lease_that_something_else_may_need(site, put_as):
    put = put_as("admin")
    granted = site.admin.call("grant_lease", ttl_ms=HOUR * 1000).lease
    site.admin.call("put", key=b"app/seen", lease=granted)
    put("app/seen", HOUR)
    shared = site.lease_of("app/seen")
    site.admin.call("put", key=b"app/companion", lease=shared)
    put("app/seen", HOUR + 1)
    assert site.lease_of("app/companion") == shared and granted in site.leases()


def test_a_put_avoids_a_shorter_lease_that_has_taken_its_id(site, put_as):
    put = put_as("admin")
    put("app/seen", 2 * HOUR)
    [lease] = site.leases()
    site.admin.call("revoke_lease", lease=lease)
    site.admin.call("grant_lease", lease=lease, ttl_ms=HOUR * 1000)
    put("app/seen", 2 * HOUR)
    assert site.leases()[site.lease_of("app/seen")].ttl_ms == 2 * HOUR * 1000


def test_raftkvctl_and_python_clean_up_after_each_other(site):
    puts = [put_by_raftkvctl(site, "shop"), put_by_python(site, "shop")]
    for put in puts:
        put("app/seen", HOUR)
    assert len(site.leases()) == 1
    for number, put in enumerate(puts * 2):
        put("app/seen", HOUR + 1 + number)
    assert len(site.leases()) == 2


def test_concurrent_puts_never_lose_the_key_or_a_lease(site):
    store = site.store("shop")

    def put(number):
        store.put("app/seen", bytes(100_000), ttl=HOUR + number)
        return store.get_item("app/seen").lease

    put(0)
    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(put, range(1, 41)))
    assert len(site.leases()) == 2


def test_a_put_over_the_bus_revokes_the_lease_that_it_replaces(site):
    ctl = Ctl(f"--bus={site.node.bus.address}", f"--node={site.node.name}")
    for number in range(4):
        ctl("put", "app/seen", "up", f"--ttl={HOUR + number}")
    assert len(site.leases()) == 2


def test_an_update_keeps_the_lease_of_another_user(site):
    site.store("other").put("app/vouchers", "100", ttl=HOUR)
    lease = site.lease_of("app/vouchers")
    assert site.store("shop").update("app/vouchers", lambda old: str(int(old) - 1)) == "99"
    assert site.lease_of("app/vouchers") == lease


def test_python_puts_and_updates_on_a_node_that_chooses_all_ids_itself(make_cluster, monkeypatch):
    monkeypatch.setenv("RAFTKV_TLS", "no")
    cluster = make_cluster(0)
    cluster.program = build_release(LAST_0_1) / "src/daemon/raftkvd"
    cluster.start(1)
    with python_package.load().Client(cluster.nodes[0].client_address, config="none", timeout=LIMIT) as store:
        store.put("seen", "up", ttl=HOUR)
        lease = store.get_item("seen").lease
        assert store.update("seen", str.upper) == "UP" and store.get_item("seen").lease == lease != 0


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


def test_a_python_client_at_the_limit_renews_its_lease_after_a_put_of_another_user(site, monkeypatch):
    """The refusal is imitated, because a user who may write reaches the limit only at 250,000 leases."""
    raftkv = python_package.load()
    execute = raftkv._key_lease.execute

    async def refuse_grants(driver, request):
        if isinstance(request, raftkv._key_lease.GrantLease):
            raise raftkv.Busy("The limit is reached.")
        return await execute(driver, request)

    site.store("shop").put("app/seen", "up", ttl=HOUR)
    lease = site.lease_of("app/seen")
    site.store("other").put("app/seen", "up", ttl=2 * HOUR)
    monkeypatch.setattr(raftkv._key_lease, "execute", refuse_grants)
    site.store("shop").put("app/seen", "up", ttl=HOUR)
    assert site.lease_of("app/seen") == lease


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
    with pytest.raises(raftkv.Busy, match="limit of 1000 leases"):
        store.put("app/seen", "up", ttl=HOUR)
    assert new_refusals() == 2  # the session's lease, and the key's
    with pytest.raises(raftkv.Busy), store.lock("report", on_lost=raftkv.FINISH_BLOCK):
        pass
    assert new_refusals() == 1
    assert "limit of 1000 leases" in run(RAFTKVCTL, *site.login("roleless"), "lease", "grant", "60").stderr
    assert new_refusals() == 1
