"""The settings with which a node behaves as etcd does: limits, progress, history and access rules."""

import socket

import pytest
from h2.events import RemoteSettingsChanged
from h2.settings import SettingCodes

from admin_client import READWRITE
from etcd_client import Grpc, Json, error_of, prefix
from lib.client import Refused
from lib.cluster import RAFTKVCTL, Cluster, Node, run
from lib.http_clients import Http2
from lib.secured import reload
from lib.tokens import fast_password
from lib.waiting import LIMIT, PATIENT, wait_until

PASSWORD = fast_password(1)
DENIED = (7, "etcdserver: permission denied")
NO_USER = (3, "etcdserver: user name is empty")
TOO_LARGE = (3, "etcdserver: request is too large")
TOO_MANY = (3, "etcdserver: too many operations in txn request")
SETTINGS = (
    "ListenClients=", "ClientsOnEtcdPort=yes", "EtcdAccessRules=yes", "EtcdMaxRequestBytes=64K",
    "EtcdMaxTxnOps=1000", "EtcdMaxStreams=7", "EtcdProgressSec=200ms", *PATIENT, "HistorySec=infinity",
)  # fmt: skip


class SharedPort(Cluster):
    def make_node(self, name=None, **options) -> Node:
        node = super().make_node(name, **options)
        node.etcd_address = node.client_address
        node.write_configuration()
        return node


@pytest.fixture(scope="module")
def follower():
    cluster = SharedPort(settings=SETTINGS)
    try:
        yield cluster.start(2).followers()[0]
    finally:
        cluster.close()


def puts(count):
    return [dict(request_put=dict(key=b"%d" % number)) for number in range(count)]


def test_the_limits_on_requests_apply(follower, connect, transport):
    client = connect(follower, transport)
    large = dict(key=b"k", value=bytes(64 << 10))
    client.call("Put", key=b"k", value=bytes(63 << 10))
    assert error_of(client.call, "Put", **large) == TOO_LARGE
    assert error_of(client.call, "Txn", success=[dict(request_put=large)]) == TOO_LARGE
    assert not client.call("Txn", compare=[dict(large, target="VALUE")]).succeeded
    assert len(client.call("Txn", success=puts(1000)).responses) == 1000
    assert error_of(client.call, "Txn", success=puts(1001)) == TOO_MANY
    if transport is Grpc:
        code, text = error_of(client.call, "Put", key=b"k", value=bytes(576 << 10))
        assert code == 8 and f"vs. {576 << 10})" in text


def test_the_limit_on_streams_is_announced(follower):
    with socket.create_connection(("127.0.0.1", follower.client_port), LIMIT) as connection:
        changed = Http2(connection).wait(RemoteSettingsChanged).changed_settings
    assert changed[SettingCodes.MAX_CONCURRENT_STREAMS].new_value == 7


def test_a_connection_that_reaches_the_limit_on_streams_is_logged(follower):
    with socket.create_connection(("127.0.0.1", follower.client_port), LIMIT) as connection:
        client = Http2(connection)
        message = "A connection from 127.0.0.1 to the etcd port has reached its limit of 7 streams."
        for _ in range(5):
            client.start("/etcdserverpb.Watch/Watch", end=False)
        for _ in range(3):
            assert client.call("/etcdserverpb.Watch/Watch")["grpc-status"] == "0"
        assert message not in follower.said()
        for _ in range(2):
            client.start("/etcdserverpb.Watch/Watch", end=False)
        client.flush()
        wait_until("the node logs it", lambda: message in follower.said())


def test_only_the_leader_accepts_move_leader(follower, connect):
    client = connect(follower)
    assert error_of(client.call, "MoveLeader", targetID=follower.status().id) == (9, "etcdserver: not leader")


def test_a_watch_from_a_negative_revision_is_canceled(follower, connect):
    stream = connect(follower).stream("Watch", dict(create_request=dict(key=b"k", start_revision=-1)))
    response = stream.receive()
    assert response.created and response.canceled and response.watch_id == -1
    assert response.cancel_reason == "etcdserver: mvcc: required revision has been compacted"


def test_progress_is_reported_even_if_the_revision_stays(follower, connect):
    stream = connect(follower).stream("Watch", dict(create_request=dict(key=b"idle", progress_notify=True)))
    assert stream.receive().created
    revisions = [stream.receive().header.revision]
    while revisions.count(revisions[-1]) < 2:
        revisions.append(stream.receive().header.revision)


def test_the_history_stays_by_age_or_by_revisions(make_cluster, connect):
    node = make_cluster(1, ("[Raft]", "HistorySec=infinity")).leader()
    client = connect(node)
    first, *_, last = (client.call("Put", key=b"k").header.revision for _ in range(30))
    assert client.call("Range", key=b"k", revision=first).kvs
    node.settings = ("[Raft]", "HistorySec=1s", "HistoryRevisions=10")
    node.write_configuration()
    reload(node)
    wait_until("all others have expired", lambda: node.status().compacted_revision >= last - 10)
    assert client.call("Range", key=b"k", revision=last - 10).kvs


def test_a_member_can_be_added_with_several_urls_of_any_scheme(follower, connect):
    client = connect(follower)
    added = client.call("MemberAdd", peerURLs=["https://127.0.0.1:2", "https://127.0.0.1:1"], isLearner=True)
    assert added.member.peerURLs == ["http://127.0.0.1:1"]
    updated = client.call("MemberUpdate", ID=added.member.ID, peerURLs=["https://127.0.0.1:3"]).members
    assert [member.peerURLs for member in updated if member.isLearner] == [["http://127.0.0.1:3"]]
    client.call("MemberRemove", ID=added.member.ID)


# ---- access rules; these come last, because they enable access control ----


@pytest.fixture(scope="module")
def tokens(follower):
    client = Grpc(follower.etcd_address)
    for name, start in dict(owner=b"a/", partner=b"a/", stranger=b"b/").items():
        client.call("RoleAdd", name=name)
        client.call("RoleGrantPermission", name=name, perm=dict(prefix(start), permType=READWRITE))
    for name in ("owner", "partner", "stranger", "root"):
        client.call("UserAdd", name=name, password=PASSWORD)
        client.call("UserGrantRole", user=name, role=name)
    client.call("AuthEnable")
    yield lambda name: client.call("Authenticate", name=name, password=PASSWORD).token
    client.close()


def renew(client, lease):
    return client.stream("LeaseKeepAlive", dict(ID=lease)).receive().TTL


def test_a_lease_is_for_all_who_may_write_its_keys(follower, tokens, connect):
    owner, partner, stranger = (connect(follower, token=tokens(n)) for n in ("owner", "partner", "stranger"))
    lease = owner.call("LeaseGrant", TTL=600).ID
    assert renew(stranger, lease) == 600
    assert [each.ID for each in stranger.call("LeaseLeases").leases] == [lease]
    owner.call("Put", key=b"a/1", lease=lease)

    assert error_of(renew, stranger, lease) == DENIED
    assert error_of(stranger.call, "Put", key=b"b/1", lease=lease) == DENIED
    assert error_of(stranger.call, "LeaseRevoke", ID=lease) == DENIED
    assert error_of(stranger.call, "LeaseLeases") == DENIED
    assert error_of(stranger.call, "LeaseTimeToLive", ID=lease, keys=True) == DENIED
    assert stranger.call("LeaseTimeToLive", ID=lease).grantedTTL == 600

    assert renew(partner, lease) == 600
    partner.call("Put", key=b"a/2", lease=lease)
    assert partner.call("LeaseTimeToLive", ID=lease, keys=True).keys == [b"a/1", b"a/2"]
    assert partner.call("LeaseLeases").leases
    partner.call("LeaseRevoke", ID=lease)
    assert owner.call("Range", **prefix(b"a/")).count == 0


def test_anybody_may_ask_whether_authentication_is_on(follower, tokens, connect, transport):
    for token, refusal in ("", NO_USER), (tokens("owner"), DENIED):
        client = connect(follower, transport, token=token)
        assert client.call("AuthStatus").enabled
        assert error_of(client.call, "UserList") == refusal


def test_a_watch_without_an_end_needs_more_than_its_first_key(follower, tokens, connect):
    request = dict(create_request=dict(key=b"a/1", range_end=b"\0"))
    response = connect(follower, token=tokens("owner")).stream("Watch", request).receive()
    assert response.canceled and "permission denied" in response.cancel_reason


def test_the_status_needs_any_user_in_both_protocols(follower, tokens, connect, directory):
    user = connect(follower, token=tokens("owner"))
    root = connect(follower, Json, authorization=tokens("root"))
    for method in ("Status", "MemberList", "Alarm"):
        assert error_of(connect(follower).call, method) == NO_USER
        root.call(method)
        user.call(method)

    with follower.client() as native:
        for kind in ("status", "members", "pending", "operations"):
            with pytest.raises(Refused, match="requires a user"):
                native.call(kind)
    (directory / "password").write_text(PASSWORD)

    def ctl(name, *words):
        login = (f"--user={name}", f"--password-file={directory / 'password'}")
        return run(RAFTKVCTL, f"--endpoints={follower.client_address}", *login, *words)

    assert ctl("owner", "members").returncode == ctl("owner", "status").returncode == 0
    # An option makes the library ask for the node's version.
    assert ctl("owner", "put", "a/new", "value", "--if-absent").returncode == 0


def test_stats_names_users_only_after_a_login(follower, tokens):
    def names(client):
        return [each.name for each in client.call("stats").statistics if "owner" in each.name]

    with follower.client() as owner, follower.client() as stranger:
        owner.call("authenticate", user="owner", password=PASSWORD)
        owner.send("get", key=b"a/1", stale=True, min_revision=1 << 40, timeout_ms=600_000)
        assert "users.owner.requests" in names(owner)
        assert names(stranger) == []


def test_users_may_read_their_own_record_and_roles(follower, tokens, connect):
    owner = connect(follower, token=tokens("owner"))
    assert owner.call("UserGet", name="owner").roles == ["owner"]
    assert owner.call("RoleGet", role="owner").perm[0].key == b"a/"
    for name in ("partner", "root", "missing"):
        assert error_of(owner.call, "UserGet", name=name) == DENIED
        assert error_of(owner.call, "RoleGet", role=name) == DENIED
    assert error_of(owner.call, "UserList") == error_of(owner.call, "RoleList") == DENIED
    forged = connect(follower, token=tokens("partner").replace("partner", "owner"))
    assert error_of(forged.call, "UserGet", name="owner") == (16, "etcdserver: invalid auth token")
    assert error_of(connect(follower).call, "RoleGet", role="owner") == NO_USER


def test_an_empty_password_counts_as_none(follower, tokens, connect):
    root = connect(follower, token=tokens("root"))
    root.call("UserAdd", name="empty", password="")
    root.call("UserAdd", name="emptied", password=PASSWORD)
    root.call("UserChangePassword", name="emptied", password="")
    for name, password in (("empty", ""), ("emptied", ""), ("emptied", PASSWORD)):
        assert "authentication failed" in error_of(root.call, "Authenticate", name=name, password=password)[1]


def test_the_role_root_exists_once_it_has_been_added(make_cluster, connect):
    client = connect(make_cluster(1, ("EtcdAccessRules=yes",)).leader())
    client.call("RoleAdd", name="root")
    assert error_of(client.call, "RoleAdd", name="root") == (9, "etcdserver: role name already exists")
    client.call("RoleDelete", role="root")
    client.call("UserAdd", name="root", password=PASSWORD)
    client.call("UserGrantRole", user="root", role="root")
    client.call("RoleAdd", name="root")
