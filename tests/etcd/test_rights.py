"""The table of who may call which method, in docs/reference/protocol.md#permissions."""

import re

import pytest

from admin_client import READ, READWRITE, WRITE
from documents import documented_rights
from etcd_client import METHODS, EtcdError, Grpc, Json, error_of, prefix
from lib.client import Refused
from lib.releases import REPOSITORY
from lib.tokens import fast_password

PASSWORD = fast_password(1)
ROLES = dict(reader=(READ, b"a/"), other=(READ, b"b/"), writer=(WRITE, b"a/"), both=(READWRITE, b"a/"))
COLUMNS = [None, *ROLES, "root", "inspector"]
TABLE = documented_rights("## Methods of the etcd port")
STREAMS = ("RangeStream", "Watch", "Observe", "LeaseKeepAlive", "Snapshot", "Health.Watch")
REFUSAL = re.compile(r"(permission denied(: User \w+ .*\.)?|user name is empty|invalid auth token)$")
UNIMPLEMENTED = 12


def samples(lease, leader, peer_address):
    key, user, role = dict(key=b"a/x"), dict(name="nobody"), dict(role="none")
    candidate = dict(leader=dict(name=b"a/x", key=b"a/x/1", rev=1, lease=lease))
    nested = dict(request_txn=dict(failure=[dict(request_put=dict(key=b"b/x"))]))
    return {
        **dict.fromkeys(["Range", "RangeStream", "Put", "DeleteRange", "Unlock"], key),
        **dict.fromkeys(["Put with prev_kv", "DeleteRange with prev_kv"], dict(key, prev_kv=True)),
        **dict.fromkeys(["Leader", "Observe"], dict(name=b"a/elected")),
        **dict.fromkeys(["Lock", "Campaign"], dict(name=b"a/x%d" % lease, lease=lease)),
        **dict.fromkeys(["Proclaim", "Resign"], candidate),
        **dict.fromkeys(["LeaseKeepAlive", "LeaseTimeToLive", "LeaseRevoke"], dict(ID=lease)),
        **dict.fromkeys(["UserAdd", "UserChangePassword"], dict(user, password=PASSWORD)),
        **dict.fromkeys(["UserGet", "UserDelete", "RoleAdd"], user),
        **dict.fromkeys(["RoleGet", "RoleDelete"], role),
        "Range of all keys": dict(key=b"\0", range_end=b"\0"),
        "Txn that reads": dict(success=[dict(request_range=key)]),
        "Txn that compares": dict(compare=[key]),
        "Txn that writes": dict(success=[dict(request_put=key)]),
        "Txn with a nested write of `b/x`": dict(failure=[nested]),
        "Watch": dict(create_request=key),
        "LeaseGrant": dict(TTL=600),
        "Compact": dict(revision=1),
        "Authenticate": dict(name="reader", password=PASSWORD),
        "Alarm to disarm": dict(action="DEACTIVATE", alarm="CORRUPT"),
        **dict.fromkeys(["MemberAdd", "MemberUpdate"], dict(peerURLs=[f"http://{peer_address}"])),
        "MoveLeader": dict(targetID=leader),
        "UserGrantRole": dict(role, user="nobody"),
        "UserRevokeRole": dict(role, **user),
        "RoleGrantPermission": dict(name="none", perm=key),
        "RoleRevokePermission": dict(role, **key),
    }


@pytest.fixture(scope="module")
def tokens(_shared_cluster):
    client = Grpc(_shared_cluster.leader().etcd_address)
    client.call("Put", key=b"a/elected/1")
    for name, (kind, start) in ROLES.items():
        client.call("RoleAdd", name=name)
        client.call("RoleGrantPermission", name=name, perm=dict(prefix(start), permType=kind))
    client.call("RoleAdd", name="inspector")
    for name in COLUMNS[1:]:
        client.call("UserAdd", name=name, password=PASSWORD)
        client.call("UserGrantRole", user=name, role=name)
    client.call("AuthEnable")
    found = {name: client.call("Authenticate", name=name, password=PASSWORD).token for name in COLUMNS[1:]}
    client.close()
    with _shared_cluster.leader().client() as native:
        native.call("authenticate", user="root", password=PASSWORD.encode())
        native.call("set_role", role=dict(name="inspector", inspect=True))
    return found | {None: "", "forger": found["reader"].replace("reader", "root")}


def is_allowed(client, method, fields):
    """Whether the client may make the call. It also counts as allowed if it fails for another expected
    reason, such as a missing user, role or leader, or a compacted revision."""
    try:
        if method not in STREAMS:
            client.call(method, **fields)
            return True
        reason = getattr(client.stream(method, fields).receive(), "cancel_reason", "")
        assert not reason or REFUSAL.search(reason)
        return not reason
    except EtcdError as error:
        code, text = error.args
        if REFUSAL.search(text) or (code == UNIMPLEMENTED and "to downgrade" in text):
            return False
        assert re.search("(name|member) not found|already exists|not leader|compacted", text), (method, text)
        return True


@pytest.mark.parametrize("user", [*COLUMNS, "forger"])
def test_each_method_is_for_the_users_in_the_table(cluster, tokens, connect, transport, user):
    node = cluster.followers()[0]
    client, root = connect(node, transport, token=tokens[user]), connect(node, token=tokens["root"])
    column = COLUMNS.index(user) if user in COLUMNS else 0
    lease = (client if column else root).call("LeaseGrant", TTL=600).ID
    requests = samples(lease, root.call("Status").leader, node.peer_address)
    wrong = []
    for row, who in TABLE.items():
        method = row.split()[0]
        if transport is Json and METHODS[method].json_path == "/v3/":
            continue
        if is_allowed(client, method, requests.get(row, {})) != (who[column] == "y"):
            wrong.append(row)
        if method == "AuthDisable":
            root.call("AuthEnable")
    assert not wrong


@pytest.mark.parametrize("scheme", ["Bearer ", "bearer  "])
def test_a_token_may_have_the_bearer_scheme(cluster, tokens, connect, transport, scheme):
    for user, allowed in ("reader", True), ("forger", False):
        client = connect(cluster.leader(), transport, authorization=scheme + tokens[user])
        assert is_allowed(client, "Range", dict(key=b"a/x")) == allowed


@pytest.mark.parametrize("start, end", [(b"a/1", b"a/1"), (b"a/2", b"a/1"), (b"a/", b"a/"), (b"a/\0", b"a/")])
def test_an_empty_range_needs_the_permission_for_its_start(cluster, tokens, connect, start, end):
    both, other = (connect(cluster.followers()[0], token=tokens[user]) for user in ("both", "other"))
    both.call("Txn", success=[dict(request_put=dict(key=key)) for key in (b"a/", b"a/0", b"a/1", b"a/2")])
    keys, put = dict(key=start, range_end=end), dict(request_put=dict(key=start))
    txn = dict(
        compare=[dict(keys, target="VERSION", version=0)],
        success=[dict(request_range=keys), dict(request_delete_range=keys), put],
    )
    assert both.call("Range", **keys).count == both.call("DeleteRange", **keys, prev_kv=True).deleted == 0
    found, deleted, _ = both.call("Txn", **txn).responses
    assert found.response_range.count == deleted.response_delete_range.deleted == 0
    assert both.stream("Watch", dict(create_request=keys)).receive().cancel_reason.endswith("range is empty")
    for method, fields in ("Range", keys), ("DeleteRange", keys), ("Txn", dict(compare=[keys])):
        assert not is_allowed(other, method, fields)


def test_a_native_range_may_start_after_the_users_prefix(cluster, tokens):
    with cluster.leader().client() as client:
        client.call("authenticate", user="reader", password=PASSWORD.encode())
        assert not client.call("list", **{"prefix": b"a/", "from": b"c"}).items
        with pytest.raises(Refused, match="may not read"):
            client.call("list", **{"prefix": b"b/", "from": b"c"})


def test_the_live_lease_of_another_user_is_never_called_expired(cluster, tokens, connect, transport):
    node = cluster.followers()[0]
    owner, reader, writer = (connect(node, transport, token=tokens[u]) for u in ("both", "reader", "writer"))
    lease = owner.call("LeaseGrant", TTL=600).ID
    owner.call("Put", key=b"a/leased", lease=lease)
    seen = reader.call("LeaseTimeToLive", ID=lease, keys=True)
    assert seen.TTL > 0 and seen.keys == [b"a/leased"]
    denied = (7, "etcdserver: permission denied")
    for method in ("LeaseTimeToLive", "LeaseRevoke"):
        assert error_of(writer.call, method, ID=lease) == denied
    put = dict(key=b"a/mine", lease=lease)
    assert error_of(writer.call, "Put", **put) == denied
    assert error_of(writer.call, "Txn", success=[dict(request_put=put)]) == denied
    assert error_of(writer.stream("LeaseKeepAlive", dict(ID=lease)).receive) == denied
    owner.call("LeaseRevoke", ID=lease)
    assert writer.call("LeaseTimeToLive", ID=lease).TTL == -1
    assert writer.stream("LeaseKeepAlive", dict(ID=lease)).receive().TTL == 0


def test_the_table_has_every_method():
    source = "".join(file.read_text() for file in (REPOSITORY / "src/api/etcd").rglob("*.c"))
    served = set(re.findall(r'"(/\w+\.[\w.]+/\w+)"', source))
    assert served == {METHODS[row.split()[0]].path for row in TABLE}
