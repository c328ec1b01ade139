"""The work that bench/cost-growth measures. The rows of a dimension run in their order."""

import math
import os
import random
import shutil
from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import Any, NamedTuple
from unittest.mock import patch

from cost_growth_cluster import Cluster
from native_api import Fields
from sides import wait_until

PREFIX, END = b"app/", b"app0"
PAGE = 500
HOUR_MS = 3600 * 1000
WATCHERS = 6  # connections


class Reason(NamedTuple):
    """Why a job's cost grows more than is allowed; see docs/reference/performance.md."""

    text: str
    ratio_max: float  # the highest ratio that this reason explains


NO_INDEX = Reason("there is no index by revision, so each request scans the range", math.inf)
CACHE = Reason("only the smaller state fits into the cache", 45)
SCATTERED = Reason("outside the cache, each change needs its own block", 90)
PASSES = Reason("one pass over the history serves 2,048 watches", 30)


class Row(NamedTuple):
    title: str
    work: int  # how many times as much the larger cluster is asked to do: 1 or 10
    run: Callable[[Cluster], object]
    changes: bool = False  # later rows depend on it; it runs in every round, and its background work counts
    reason: Reason | None = None


def explained(reason: Reason, *rows: Row) -> list[Row]:
    return [row._replace(reason=reason) for row in rows]


def key(number: int) -> bytes:
    return PREFIX + b"%05d/%d" % divmod(number, 10)


def any_key(cluster: Cluster) -> bytes:
    return key(random.randrange(cluster.size))


def repeated(title: str, step: Callable[[Cluster], object], times: int = 150, work: int = 1) -> Row:
    return Row(title, work, lambda c: [step(c) for _ in range(max(1, int(times * c.options.scale)))])


def request(kind: str, times: int = 150, work: int = 1, title: str = "", **fields: Any) -> Row:
    return repeated(title or kind, lambda c: c.request(kind, **fields), times, work)


def etcd_call(method: str, times: int = 150, work: int = 1, kind: str = "Empty", **fields: Any) -> Row:
    return repeated(f"etcd: {method}", lambda c: next(c.etcds).call(method, kind, **fields), times, work)


def command(line: str, work: int = 10, changes: bool = False) -> Row:
    title = "raftkvctl " + line.replace("{directory}/", "").format(old="OLD")
    return Row(title, work, lambda c: c.command(line), changes)


def for_all(title: str, kind: str, fields: Callable[[int], Fields]) -> Row:
    return Row(title, 10, lambda c: next(c.natives).call_all(kind, map(fields, range(c.size))), changes=True)


# ---- small requests, whose cost should depend on no dimension ----


def put_and_delete(cluster: Cluster, **what: Any) -> None:
    cluster.request("put", key=PREFIX + b"short/lived")
    cluster.request("delete", **what)


def use_lease(cluster: Cluster) -> None:
    lease = cluster.request("grant_lease", ttl_ms=HOUR_MS).lease
    cluster.request("put", key=b"leased", lease=lease)
    cluster.request("renew_leases", leases=[lease])
    cluster.request("leases", lease=lease)
    cluster.request("revoke_lease", lease=lease)


def use_watch(cluster: Cluster) -> None:
    with closing(cluster.connect()) as client:
        client.catch_up([{"keys": [b"probe"], "from_revision": cluster.revision()}], 1)
        cluster.revision()
        client.receive_events(1)


SMALL = [
    request("put", key=b"probe"),
    repeated("get", lambda c: c.request("get", key=any_key(c), allow_missing=True)),
    repeated("list 10 keys", lambda c: c.request("list", prefix=any_key(c)[:-1])),
    request("list", title="list the first key", prefix=PREFIX, limit=1),
    request("list", title="list the last key", prefix=PREFIX, limit=1, reverse=True),
    repeated("delete", partial(put_and_delete, key=PREFIX + b"short/lived"), 60),
    repeated("delete a small range", partial(put_and_delete, range={"prefix": PREFIX + b"short/"}), 60),
    request("transaction", compares=[{"key": b"probe", "exists": True}], operations=[{"put": {"key": b"t"}}]),
    repeated("grant, use, renew, show and revoke a lease", use_lease, 30),
    repeated("connect and watch", use_watch, 30),
    *map(request, ("members", "barrier", "verify_leader", "who_am_i", "operations", "pending")),
    *(request(kind, 60) for kind in ("stats", "metrics", "clients", "invitations")),
    request("status", cluster=True),
    etcd_call("Maintenance/Status"),
    command("lock job -- true", work=1),
    command("singleton", work=1),
    command("health", work=1),
]

# ---- keys ----


def put_keys(cluster: Cluster, **more: Any) -> None:
    cluster.old_revision = cluster.revision()
    value = random.randbytes(cluster.options.value_size // 2).hex().encode()
    order = random.sample(range(cluster.size), cluster.size)
    puts = [{"put": {"key": key(number), "value": value, **more}} for number in order]
    batches = ({"operations": puts[first : first + 100]} for first in range(0, len(puts), 100))
    next(cluster.natives).call_all("transaction", batches)


def etcd_pages(cluster: Cluster, revision: int, **more: Any) -> None:
    bounds, left = {"key": PREFIX, "range_end": END}, cluster.size
    while left > 0:
        page = next(cluster.etcds).range(limit=PAGE, revision=revision, **bounds, **more)
        assert page.count == left, f"a page counts {page.count} keys instead of {left}"
        left -= len(page.kvs)
        last = page.kvs[-1].key
        bounds |= {"range_end": last} if "sort_order" in more else {"key": last + b"\0"}


def pages(cluster: Cluster, **more: Any) -> None:
    fields = {"prefix": PREFIX, "limit": PAGE, "revision": cluster.revision(), **more}
    while continuation := cluster.request("list", **fields).continuation:
        fields["continuation"] = continuation


def etcd_range(cluster: Cluster, **more: Any) -> None:
    next(cluster.etcds).call("KV/Range", "RangeRequest", key=PREFIX, range_end=END, **more)


def count_on_each_member(cluster: Cluster) -> None:
    for _ in range(cluster.nodes):
        etcd_range(cluster, count_only=True)


def with_lists(delete: Row, title: str) -> list[Row]:
    """Returns two rows. One measures the delete together with the first list requests after it, and the other
    measures later list requests. The first requests count as a cost of the delete, because they step over its
    tombstones until a merge drops those."""
    lists = request("list", title=title, prefix=PREFIX)
    first = f"{delete.title}, with the first lists"
    return [delete._replace(title=first, run=lambda c: (delete.run(c), lists.run(c))), lists]


def catch_up(cluster: Cluster, **more: Any) -> None:
    watch = {"ranges": [{"prefix": PREFIX}], "from_revision": cluster.old_revision + 1, **more}
    with closing(cluster.connect()) as client:
        client.catch_up([watch], cluster.size)


def read_changes(cluster: Cluster) -> None:
    position = cluster.request("changes").through
    position.revision, position.last_change = cluster.old_revision, 0
    page = cluster.request("changes", after=position)
    while page.more:
        page = cluster.request("changes", after=page.through)


def edit(cluster: Cluster) -> None:
    """Edits the key twice, so that it has its value again."""
    for script in "1s/^/edited/", "1s/^edited//":
        with patch.dict(os.environ, VISUAL=f"sed -i {script}"):
            cluster.command("edit app/00000/0")


def pull(cluster: Cluster) -> None:
    shutil.rmtree(cluster.directory / "files", ignore_errors=True)
    cluster.command("pull app/ {directory}/files")


HISTORY = [
    repeated("get at an old revision", lambda c: c.request("get", key=key(0), revision=c.old_revision)),
    repeated("list at an old revision", lambda c: c.request("list", limit=10, revision=c.old_revision)),
    request("history", key=key(0), limit=2),
    repeated("revision_time", lambda c: c.request("revision_time", revision=c.old_revision)),
]
CHANGES = [
    Row("a watch catches up", 10, catch_up),
    Row("the same with previous values", 10, partial(catch_up, previous=True)),
    Row("changes, as for an archive", 10, read_changes),
]
PAGES = [
    Row("pages", 10, pages),
    Row("pages with totals, in reverse", 10, partial(pages, with_total=True, reverse=True)),
    Row("etcd: pages", 10, lambda c: etcd_pages(c, c.revision())),
    Row("etcd: pages at an old revision", 10, lambda c: etcd_pages(c, c.old_revision)),
    Row("etcd: pages, each at the latest revision", 10, lambda c: etcd_pages(c, 0)),
    Row("etcd: pages in reverse", 10, lambda c: etcd_pages(c, c.revision(), sort_order=2)),
    Row("etcd: pages with a filter", 10, lambda c: etcd_pages(c, c.revision(), min_mod_revision=1)),
]
COPIES = [
    command("verify"),
    command("backup {directory}/saved", changes=True),
    command("check {directory}/saved"),
]
COMPACT = Row("compact", 10, lambda c: c.request("compact", revision=c.revision()), changes=True)
KEYS = [
    Row("create the keys", 10, put_keys, changes=True),
    Row("overwrite them", 10, put_keys, changes=True, reason=CACHE),
    *SMALL,
    *HISTORY,
    *explained(SCATTERED, *CHANGES),
    *explained(CACHE, *PAGES),
    Row("pages by revision", 10, partial(pages, sort="SORT_TARGET_MODIFY_REVISION", limit=10 * PAGE),
        reason=NO_INDEX),
    Row("etcd: all keys", 10, etcd_range, reason=CACHE),
    Row("etcd: all keys by revision", 10, partial(etcd_range, sort_target=3, sort_order=1)),
    Row("etcd: count", 10, count_on_each_member, changes=True),
    repeated("etcd: count again", partial(etcd_range, count_only=True)),
    etcd_call("Maintenance/HashKV", 1, work=10),
    Row("etcd: Maintenance/Snapshot", 10, lambda c: next(c.etcds).backup_bytes()),
    *(command(f"list app/ {how}") for how in ("--consistent", "--reverse", "--count")),
    command("list app/ --revision={old} -o json"),
    *(command(f"list app/ {how}") for how in ("--depth=1", "--match=*/7", "--depth=1 --exclude=*/0")),
    command("list --depth=1", work=1),
    Row("raftkvctl edit app/00000/0", 1, edit),
    command("usage app/"),
    command("usage --depth=3"),
    command("diff --prefix=app/ --from={old}"),
    command("diff --prefix=app/00000/ --from={old}", work=1),
    *COPIES,
    Row("raftkvctl pull app/ files", 10, pull, changes=True),
    *explained(CACHE, command("revert --prefix=app/ --to={old} --yes", changes=True)),
    command("diff --prefix=app/ --source={directory}/saved"),
    command("push {directory}/files app/ --yes", changes=True),
    *explained(CACHE, command("import {directory}/saved --keep-existing")),
    *with_lists(command("delete --prefix=app/", changes=True), "list the deleted range"),
    command("import {directory}/saved", changes=True),
    *with_lists(for_all("delete each key", "delete", lambda n: {"key": key(n)}), "list the deleted keys"),
    *explained(CACHE, command("revert --prefix=app/ --source={directory}/saved --yes", changes=True)),
    COMPACT,
]  # fmt: skip

# ---- versions of one key ----


def put_first_version(cluster: Cluster) -> None:
    cluster.old_revision = cluster.request("put", key=key(0)).revision


VERSIONS = [
    Row("create a key", 1, put_first_version, changes=True),
    for_all("overwrite it", "put", lambda number: {"key": key(0), "value": b"%0100d" % number}),
    *SMALL,
    *HISTORY,
    *CHANGES,
    repeated("an old list in reverse", lambda c: c.request("list", reverse=True, revision=c.old_revision)),
    repeated("list at a recent revision", lambda c: c.request("list", revision=c.old_revision + c.size - 5)),
    command(f"history {key(0).decode()} --show-time"),
    command("diff --prefix=app/ --from={old}", work=1),
    command("revert --prefix=app/ --to={old} --dry-run", work=1),
    command("usage"),
    *COPIES,
    COMPACT,
]

# ---- watches ----


def shares(cluster: Cluster) -> list[range]:
    return [range(first, cluster.size, WATCHERS) for first in range(WATCHERS)]


def start_watches(cluster: Cluster, key_of: Callable[[int], bytes] = key) -> None:
    cluster.watchers = [cluster.connect() for _ in range(WATCHERS)]
    for client, share in zip(cluster.watchers, shares(cluster)):
        client.call_all("watch", ({"keys": [key_of(number)]} for number in share))


def notify_watches(cluster: Cluster) -> None:
    put_keys(cluster)
    for client, share in zip(cluster.watchers, shares(cluster)):
        client.receive_events(len(share))


def cancel_watches(cluster: Cluster) -> None:
    for client, share in zip(cluster.watchers, shares(cluster)):
        client.call_all("unwatch", ({"watch": number + 1} for number in range(len(share))))


def close_watchers(cluster: Cluster) -> None:
    while cluster.watchers:
        cluster.watchers.pop().close()


def resume_watches(cluster: Cluster) -> None:
    for share in shares(cluster):
        watches = [{"keys": [key(number)], "from_revision": cluster.old_revision + 1} for number in share]
        with closing(cluster.connect()) as client:
            client.catch_up(watches, len(share))


WATCHES = [
    Row("watch each key", 10, start_watches, changes=True),
    *SMALL,
    Row("an event for each watch", 10, notify_watches, changes=True),
    repeated("watch_progress", lambda c: c.watchers[0].call("watch_progress", watch=1)),
    Row("cancel the watches", 10, cancel_watches, changes=True),
    Row("resume them from before those events", 10, resume_watches, reason=PASSES),
    Row("watch one key many times", 10, partial(start_watches, key_of=lambda _: key(0)), changes=True),
    Row("an event for all watches", 10, notify_watches, changes=True),
    Row("close their connections", 10, close_watchers, changes=True),
]

# ---- leases ----


def expire_leases(cluster: Cluster) -> None:
    next(cluster.natives).call_all("grant_lease", [{"ttl_ms": 2000}] * cluster.size)
    wait_until("the end of the leases", lambda: not cluster.request("leases", limit=1).leases)


def fill_lease(cluster: Cluster) -> None:
    put_keys(cluster, lease=cluster.request("grant_lease", lease=1, ttl_ms=HOUR_MS).lease)


LEASES = [
    for_all("grant the leases", "grant_lease", lambda number: {"lease": number + 1, "ttl_ms": HOUR_MS}),
    for_all("put a key with each", "put", lambda number: {"key": key(number), "lease": number + 1}),
    for_all("renew each", "renew_leases", lambda number: {"leases": [number + 1]}),
    *SMALL,
    request("leases", title="list 10 leases", limit=10),
    command("lease list"),
    etcd_call("Lease/LeaseLeases", 3, work=10),
    *COPIES,
    command("transfer-leadership", changes=True),
    for_all("revoke each", "revoke_lease", lambda number: {"lease": number + 1}),
    Row("grant leases that expire", 10, expire_leases, changes=True),
    Row("put all keys with one lease", 10, fill_lease, changes=True),
    request("put", title="put one of them", key=key(0), lease=1),
    request("renew_leases", title="renew that lease", leases=[1]),
    command("lease show 1"),
    command("lease revoke 1", changes=True),
]

# ---- users, each with a role ----


def role(number: int) -> Fields:
    return {"role": {"name": f"r{number}", "permissions": [{"range": {"prefix": key(number)}, "read": True}]}}


def user(number: int) -> Fields:
    return {"user": {"name": f"u{number}", "roles": [f"r{number}", "common"]}}


def add_first_role(cluster: Cluster) -> None:
    """Adds the role with edit_access, which leaves access control off, so the clients need no login."""
    cluster.request("edit_access", edit="ACCESS_EDIT_ADD_ROLE", role="admin", administer=True)


def add_and_remove_user(cluster: Cluster) -> None:
    cluster.request("set_user", user={"name": "temporary"})
    cluster.command("user remove temporary")


def read_as_user(cluster: Cluster) -> None:
    cluster.request("set_user", user={"name": "admin", "roles": ["admin"]}, password="secret")
    cluster.request("set_user", **user(1), password="secret")
    with closing(cluster.connect()) as admin, closing(cluster.connect()) as reader, cluster.no_other_writer:
        admin.call("edit_access", edit="ACCESS_EDIT_ENABLE")
        admin.call("authenticate", user="admin", password="secret")
        reader.call("authenticate", user="u1", password="secret")
        reader.call_all("list", [{"prefix": key(1)}] * int(20000 * cluster.options.scale))
        admin.call("edit_access", edit="ACCESS_EDIT_DISABLE")
        for _ in range(cluster.nodes):
            cluster.request("get", key=b"probe", allow_missing=True)


USERS = [
    Row("create the first role", 1, add_first_role, changes=True),
    for_all("create the roles", "set_role", role),
    for_all("create the users", "set_user", user),
    *SMALL,
    request("set_role", 60, **role(0)),
    request("set_role", 10, work=10, title="set a role that all users have", role={"name": "common"}),
    request("set_user", 60, **user(0)),
    Row("log in and read with access control", 1, read_as_user),
    command("user list"),
    command("role list"),
    command("user set u0 r1", work=1),
    Row("raftkvctl user remove temporary", 1, add_and_remove_user),
    command("auth status", work=1),
    command("whoami", work=1),
    etcd_call("Auth/UserList", 3, work=10),
    etcd_call("Auth/AuthStatus", 60),
    etcd_call("Auth/UserGet", 60, kind="AuthUserGetRequest", name="u0"),
    etcd_call("Auth/RoleGet", 60, kind="AuthRoleGetRequest", role="r0"),
    *COPIES,
    for_all("remove the users", "remove_user", lambda number: {"name": f"u{number}"}),
    for_all("remove the roles", "remove_role", lambda number: {"name": f"r{number}"}),
]

# For each dimension, the size of the smaller cluster and the rows.
DIMENSIONS = {
    "keys": (20000, KEYS),
    "versions": (10000, VERSIONS),
    "watches": (5000, WATCHES),
    "leases": (5000, LEASES),
    "users": (500, USERS),
}
