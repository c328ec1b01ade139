"""Where and for how long a token is valid, and the setting with which status calls need a token."""

from signal import SIGHUP

import pytest

from etcd_client import EtcdError, error_of
from lib.clocks import Clock
from lib.cluster import RAFTKVCTL, run
from lib.documented import raftkvd
from lib.tokens import fast_password
from lib.waiting import PATIENT, wait_until

PASSWORD = fast_password(1)
INVALID_TOKEN = (16, "etcdserver: invalid auth token")


def add_root(client):
    client.call("UserAdd", name="root", password=PASSWORD)
    client.call("UserGrantRole", user="root", role="root")
    client.call("AuthEnable")


def log_in(client, name="root"):
    return client.call("Authenticate", name=name, password=PASSWORD).token


def is_refused(client):
    try:
        client.call("Range", key=b"k")
    except EtcdError as error:
        assert error.args == INVALID_TOKEN
        return True
    return False


def renew(client, lease):
    return client.stream("LeaseKeepAlive", dict(ID=lease)).receive().TTL


def reload(node, *settings):
    node.settings = (*settings, *node.settings)
    node.write_configuration()
    node.send_signal(SIGHUP)


def test_a_token_of_a_restored_copy_does_not_open_the_original(make_cluster, connect, directory):
    original, copies = make_cluster(1).leader(), make_cluster(0)
    add_root(connect(original))
    (directory / "password").write_text(PASSWORD)
    login = ("--user=root", f"--password-file={directory / 'password'}")
    run(RAFTKVCTL, f"--endpoints={original.client_address}", *login, "backup", directory / "backup")
    copy = copies.make_node()
    raftkvd(copy, f"--restore={directory / 'backup'}")
    copy.start()
    for issuer, other in ((original, copy), (copy, original)):
        token = log_in(connect(issuer))
        assert not is_refused(connect(issuer, token=token))
        assert is_refused(connect(other, token=token))


def test_a_token_expires_but_its_streams_continue(make_cluster, connect):
    node = make_cluster(1).leader()
    add_root(connect(node))
    client = connect(node, token=log_in(connect(node)))
    lease = dict(ID=client.call("LeaseGrant", TTL=600).ID)
    watch = client.stream("Watch", dict(create_request=dict(key=b"k")))
    renewals = client.stream("LeaseKeepAlive", lease)
    assert watch.receive().created and renewals.receive().TTL == 600
    reload(node, "EtcdTokenLifetimeSec=1ms")
    wait_until("the token has expired", lambda: is_refused(client))
    assert error_of(client.call, "Put", key=b"k") == INVALID_TOKEN

    with node.client() as native:
        native.call("authenticate", user="root", password=PASSWORD)
        native.call("set_role", role=dict(name="other"))  # makes the node check all watches again
        native.put(b"k", b"v")
    assert watch.receive().events[0].kv.value == b"v"
    renewals.send(**lease)
    assert renewals.receive().TTL == 600
    assert log_in(client)


def test_an_expired_token_only_renews_leases(make_node, connect, transport, directory):
    node, clock = make_node(bootstrap=True), Clock(directory / "clock")
    node.start(**clock.variables)
    for name in "web", "other":
        connect(node).call("UserAdd", name=name, password=PASSWORD)
    add_root(connect(node))

    def as_user(name):
        return connect(node, transport, token=log_in(connect(node), name))

    web, other = as_user("web"), as_user("other")
    live, ended = (web.call("LeaseGrant", TTL=600).ID for _ in range(2))
    others = other.call("LeaseGrant", TTL=600).ID
    web.call("LeaseRevoke", ID=ended)
    clock.set(6 * 60)
    assert (renew(web, live), renew(web, ended), renew(other, others)) == (600, 0, 600)
    assert error_of(renew, web, others) == INVALID_TOKEN
    lease = dict(ID=live)
    calls = dict(Range=dict(key=b"k"), LeaseGrant=dict(TTL=60), LeaseRevoke=lease, LeaseTimeToLive=lease)
    for method, fields in calls.items():
        assert error_of(web.call, method, **fields) == INVALID_TOKEN, method

    root = as_user("root")
    root.call("UserChangePassword", name="web", password=PASSWORD)
    root.call("UserDelete", name="other")
    assert error_of(renew, web, live) == error_of(renew, other, others) == INVALID_TOKEN


@pytest.mark.parametrize("shares_leases", ["no", "yes"])
def test_an_expired_token_renews_no_lease_of_another_user(make_cluster, connect, directory, shares_leases):
    """The follower knows of the expiry, and the leader knows the owners."""
    cluster = make_cluster(1, settings=[f"EtcdAccessRules={shares_leases}", *PATIENT])
    node, clock = cluster.make_node(), Clock(directory / "clock")
    node.start(**clock.variables)
    cluster.add(node)
    assert cluster.followers() == [node]
    for name in "web", "other":
        connect(node).call("UserAdd", name=name, password=PASSWORD)
    ownerless = connect(node).call("LeaseGrant", TTL=600).ID
    add_root(connect(node))

    def as_user(name):
        return connect(node, token=log_in(connect(node), name))

    root, web, other = map(as_user, ("root", "web", "other"))
    leases = {user: user.call("LeaseGrant", TTL=600).ID for user in (root, web, other)}
    clock.set(6 * 60)
    for user in root, web:
        assert renew(user, leases[user]) == renew(user, ownerless) == 600
        assert error_of(renew, user, leases[other]) == INVALID_TOKEN
    assert renew(as_user("root"), leases[other]) == 600


def test_by_default_a_token_lasts_five_minutes_from_its_last_use(make_node, connect, directory):
    node, clock = make_node(bootstrap=True), Clock(directory / "clock")
    node.start(**clock.variables)
    add_root(connect(node))
    client = connect(node, token=log_in(connect(node)))
    for minutes in 4, 8:
        clock.set(60 * minutes)
        assert not is_refused(client)
    clock.set(60 * 14)
    assert is_refused(client)


def test_a_token_that_is_not_renewed_expires_although_it_is_used(make_cluster, connect):
    node = make_cluster(1, ("EtcdAccessRules=yes", "EtcdTokenRenewal=no", "EtcdTokenLifetimeSec=2s")).leader()
    add_root(connect(node))
    client = connect(node, token=log_in(connect(node)))
    wait_until("the token has expired", lambda: is_refused(client))


def test_status_calls_can_require_a_user(make_cluster, connect):
    node = make_cluster(1, ("EtcdStatusRequiresUser=yes",)).leader()
    anonymous = connect(node)
    methods = ("Status", "MemberList", "Alarm")
    for method in methods:
        anonymous.call(method)
    anonymous.call("UserAdd", name="plain", password=PASSWORD)
    add_root(anonymous)
    token = anonymous.call("Authenticate", name="plain", password=PASSWORD).token
    for method in methods:
        assert error_of(anonymous.call, method) == (3, "etcdserver: user name is empty")
        assert error_of(connect(node, token=token[:-1]).call, method) == INVALID_TOKEN
        connect(node, token=token).call(method)
    anonymous.call("Health.Check")
