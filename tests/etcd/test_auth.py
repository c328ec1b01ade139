"""Users, roles and tokens on the etcd port."""

from concurrent.futures import ThreadPoolExecutor

from admin_client import READ, READWRITE, WRITE, etcdctl
from documents import blocks, commands, section
from etcd_client import EtcdError, Json, error_of, prefix
from lib.secured import says
from lib.tokens import fast_password

PASSWORD = fast_password(1)
DENIED = (7, "etcdserver: permission denied")
INVALID_TOKEN = (16, "etcdserver: invalid auth token")


def add_user(client, name, role):
    client.call("UserAdd", name=name, password=PASSWORD)
    client.call("UserGrantRole", user=name, role=role)


def log_in(client, name):
    return client.call("Authenticate", name=name, password=PASSWORD).token


def lacks(right, call, method, key):
    code, text = error_of(call, method, key=key)
    shown = "".join(chr(byte) if 32 <= byte < 127 else f"\\x{byte:02x}" for byte in key)
    reason = f'User shop may not {right} the key "{shown}". The permission "{right}:{shown}" is missing.'
    return (code, text) == (DENIED[0], f"{DENIED[1]}: {reason}")


def test_the_etcdctl_commands_of_the_guide_enable_access_control(make_cluster):
    node = make_cluster(1).nodes[0]
    guide = section("docs/guide/users.md#access-control", "## Users on the etcd port")
    for _, command, _ in commands(blocks(guide, "console")[0]):
        etcdctl(node, *command.replace("secret", PASSWORD).split()[1:])
    root, shop = f"--user=root:{PASSWORD}", f"--user=shop:{PASSWORD}"
    assert "user name is empty" in etcdctl(node, "get", "app/x", succeeds=False)
    assert "permission denied" in etcdctl(node, shop, "get", "other", succeeds=False)
    etcdctl(node, shop, "endpoint", "health")  # needs etcd's exact text for the refused read of "health"
    assert "(prefix app/)" in etcdctl(node, root, "role", "get", "app")
    etcdctl(node, root, "user", "passwd", "shop", "--interactive=false", stdin="changed\n")
    assert "authentication failed" in etcdctl(node, shop, "get", "app/x", succeeds=False)
    assert etcdctl(node, "--user=shop:changed", "get", "app/x") == "app/x\n1\n"
    etcdctl(node, root, "auth", "disable")
    etcdctl(node, shop, "get", "other")
    says(node, "Request by root: disable-auth.")
    says(node, 'by shop from 127.0.0.1: PermissionDenied. User shop may not read the key "other". The')


CALLS = [
    ("Authenticate", dict(name="u", password="p")),
    ("Authenticate", {}),
    ("AuthEnable", {}),
    ("AuthDisable", {}),
    *[("RoleAdd", dict(name=name)) for name in ("r", "r", "q", "")],
    *[("UserAdd", dict(name=name, password="p")) for name in ("root", "root", "")],
    ("UserAdd", dict(name="u", options=dict(no_password=True))),
    ("AuthEnable", {}),
    *[("UserGrantRole", dict(user=user, role=role)) for user, role in ("ur", "ur", "uq", "ux", "xr")],
    ("UserGet", dict(name="u")),
    *[("UserRevokeRole", dict(name=user, role=role)) for user, role in ("uq", "uq", "xr")],
    ("RoleGrantPermission", dict(name="r", perm=dict(prefix(b"p/"), permType=READWRITE))),
    ("RoleGrantPermission", dict(name="r", perm=dict(prefix(b"p/"), permType=READ))),
    ("RoleGrantPermission", dict(name="r", perm=dict(key=b"k", permType=WRITE))),
    ("RoleGrantPermission", dict(name="r", perm=dict(key=b"a", range_end=b"f"))),
    ("RoleGrantPermission", dict(name="r", perm=dict(key=b"x", range_end=b"\0"))),
    ("RoleGrantPermission", dict(name="r", perm=dict(key=b"\0", range_end=b"\0"))),
    ("RoleGrantPermission", dict(name="x", perm=dict(key=b"k"))),
    ("RoleGet", dict(role="r")),
    *[("RoleRevokePermission", dict(role="r", key=key)) for key in (b"k", b"k", b"p/")],
    *[(method, dict(role="r")) for method in ("RoleGet", "RoleDelete", "RoleDelete", "RoleGet")],
    ("RoleList", {}),
    ("UserList", {}),
    *[(method, dict(name="u")) for method in ("UserGet", "UserDelete", "UserDelete", "UserGet")],
    ("UserChangePassword", dict(name="u", password="p")),
    ("UserGrantRole", dict(user="root", role="root")),
    ("RoleAdd", dict(name="root")),
    ("AuthEnable", {}),
    ("Authenticate", dict(name="root", password="wrong")),
    ("Authenticate", {}),
    ("UserList", {}),
]


def outcome(client, method, fields):
    try:
        return client.call_json(method, **fields) | {"header": None}
    except EtcdError as error:
        return error.args


def test_answers_and_errors_are_those_of_etcd(make_cluster, real_etcd, connect):
    ours, theirs = connect(make_cluster(1).nodes[0]), connect(real_etcd)
    for call in CALLS:
        assert outcome(ours, *call) == outcome(theirs, *call), call


def test_a_permission_covers_exactly_its_keys(make_cluster, connect):
    node = make_cluster(1).nodes[0]
    client = connect(node)
    client.call("RoleAdd", name="app")

    def grant(permission):
        client.call("RoleGrantPermission", name="app", perm=permission)

    assert error_of(grant, dict(key=b"b", range_end=b"a"))[0] == error_of(grant, dict(key=b""))[0] == 3
    assert error_of(grant, dict(key=b"b", permType=9))[0] == 3
    ranges = [dict(key=b"c", range_end=b"e"), prefix(b"p/"), dict(key=b"x", range_end=b"\0")]
    with ThreadPoolExecutor(8) as pool:  # none of the concurrent grants is lost
        list(pool.map(grant, ranges + [dict(key=b"k%d" % number) for number in range(61)]))
    assert "maximum of 64 permissions" in error_of(grant, dict(key=b"more"))[1]
    add_user(client, "root", "root")
    add_user(client, "shop", "app")
    client.call("AuthEnable")
    shop, root = (connect(node, token=log_in(client, name)) for name in ("shop", "root"))
    for key in (b"c", b"dz", b"p/", b"p/\xff", b"x", b"\xff", b"k1"):
        shop.call("Range", key=key)
        assert lacks("write", shop.call, "Put", key=key)
    for key in (b"b", b"e", b"p", b"p0", b"w", b"k", b"k1\0", b"k1/"):
        assert lacks("read", shop.call, "Range", key=key)
    refused = shop.stream("Watch", dict(create_request=prefix(b"q/"))).receive()
    assert refused.canceled and 'The permission "read:q/" is missing' in refused.cancel_reason

    root.call("RoleDelete", role="app")
    kept = (3, "etcdserver: invalid auth management")
    assert error_of(root.call, "RoleDelete", role="root") == kept
    assert error_of(root.call, "UserDelete", name="root") == kept
    assert error_of(root.call, "UserRevokeRole", name="root", role="root") == kept
    assert root.call("AuthStatus").enabled


def test_leases_from_before_access_control_stay_with_those_who_may_write_their_keys(make_cluster, connect):
    node = make_cluster(2).followers()[0]
    client = connect(node)
    held, idle = (client.call("LeaseGrant", TTL=600).ID for _ in range(2))
    client.call("Put", key=b"shop/leader", lease=held)
    add_user(client, "root", "root")
    for name in "shop", "web":
        client.call("RoleAdd", name=name)
        client.call("RoleGrantPermission", name=name, perm=dict(prefix(name.encode()), permType=READWRITE))
        add_user(client, name, name)
    client.call("AuthEnable")
    root, shop, web = (connect(node, token=log_in(client, name)) for name in ("root", "shop", "web"))

    def renew(user, lease):
        return user.stream("LeaseKeepAlive", dict(ID=lease)).receive().TTL

    def attach(user, key, *leases):
        puts = [dict(request_put=dict(key=b"%s/%d" % (key, lease), lease=lease)) for lease in leases]
        user.call("Txn", success=puts)

    assert error_of(renew, web, held) == error_of(web.call, "LeaseRevoke", ID=held) == DENIED
    assert error_of(attach, web, b"web", held) == DENIED
    later = root.call("LeaseGrant", TTL=600).ID
    assert error_of(renew, shop, later) == error_of(attach, shop, b"shop", held, later) == DENIED
    for lease in held, idle:
        assert renew(shop, lease) == 600 and shop.call("LeaseTimeToLive", ID=lease).TTL > 0
        shop.call("Put", key=b"shop/member", lease=lease)
        attach(shop, b"shop", lease)
        shop.call("LeaseRevoke", ID=lease)
    assert not shop.call("Range", **prefix(b"shop/")).kvs


def test_a_token_works_on_every_member_until_the_password_changes(make_cluster, connect):
    cluster = make_cluster(3)
    first, behind = cluster.leader(), cluster.followers()[0]
    client = connect(first)
    behind.stop()
    for name in ("root", "alice", "bob"):
        add_user(client, name, "root")
    client.call("AuthEnable")
    root, alice, bob = (log_in(client, name) for name in ("root", "alice", "bob"))
    behind.start()
    connect(behind, token=alice).call("Range", key=b"k")
    first.kill()
    first.start()
    cluster.leader()
    for node in cluster.nodes:
        connect(node, token=alice).call("Range", key=b"k")
        gateway = connect(node, Json)
        gateway.headers = {"Authorization": bob}
        gateway.call("Put", key=b"k")

    connect(first, token=root).call("UserChangePassword", name="alice", password=PASSWORD)
    connect(first, token=root).call("UserDelete", name="bob")
    add_user(connect(first, token=root), "bob", "root")
    for node in cluster.nodes:
        for token in (alice, bob, "root", "root:", root[:-1], root + "0", "x" * 100 + root):
            client = connect(node, Json, token=token)
            for method in ("Put", "Range"):
                assert error_of(client.call, method, key=b"k") == INVALID_TOKEN
    first.stop()
    secret = bytes.fromhex(root.split(":")[1])
    assert not any(secret in file.read_bytes() for file in first.data.rglob("*") if file.is_file())


def test_a_client_certificate_names_the_user(secured):
    secured.start(1)
    node = secured.cluster.nodes[0]

    def as_user(name, command, **options):
        files = secured.authority.sign(secured.cluster.directory / name, name, "clientAuth")
        tls = [f"--cacert={files}/ca.crt", f"--cert={files}/tls.crt", f"--key={files}/tls.key"]
        return etcdctl(node, *tls, *command.split(), scheme="https", **options)

    assert f"https://{node.etcd_address}" in as_user("root", "member list")
    as_user("root", f"user add root:{PASSWORD}")
    as_user("root", "auth enable")
    as_user("root", "user add kube-client --no-password")
    assert "permission denied" in as_user("kube-client", "put k v", succeeds=False)
    as_user("root", "user grant-role kube-client root")
    as_user("kube-client", "put k v")
    assert "permission denied" in as_user("stranger", "put k v", succeeds=False)
    as_user("stranger", f"--user=root:{PASSWORD} put k v")


def test_a_root_with_only_a_certificate_enables_access_control(secured):
    secured.start(2)
    [node] = secured.cluster.followers()
    names = "root", "shop"
    places = {name: secured.authority.sign(node.data.parent / name, name, "clientAuth") for name in names}

    def as_user(name, command, **options):
        files = places[name]
        tls = [f"--cacert={files}/ca.crt", f"--cert={files}/tls.crt", f"--key={files}/tls.key"]
        return etcdctl(node, *tls, *command.split(), scheme="https", **options)

    for name in names:
        as_user("root", f"user add {name} --no-password")
    as_user("root", "auth enable")  # etcdctl grants the role root when the node says that it is missing
    assert "permission denied" in as_user("shop", "get k", succeeds=False)
    assert "authentication failed" in as_user("shop", "--user=root:x get k", succeeds=False)
    as_user("root", "user passwd root --interactive=false", stdin=f"{PASSWORD}\n")
    for command in "auth disable", "auth enable", "user delete shop":
        as_user("root", command)
    as_user("shop", f"--user=root:{PASSWORD} put k v")
