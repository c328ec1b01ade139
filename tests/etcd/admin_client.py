"""The methods of etcd's Auth, Cluster and Maintenance services, and etcdctl."""

import os
import subprocess

from etcd_client import METHODS, define
from lib.waiting import LIMIT

ETCDCTL = os.environ.get("RAFTKV_ETCDCTL", "/usr/bin/etcdctl")
READ, WRITE, READWRITE = range(3)

for _name in ("Enable", "Disable", "Status"):
    define("etcdserverpb.Auth", f"Auth{_name}", f"auth/{_name.lower()}")
for _kind, _granted in (("User", "Role"), ("Role", "Permission")):
    for _verb in ("Add", "Get", "List", "Delete", "Grant", "Revoke"):
        _name = _kind + _verb + (_granted if _verb in ("Grant", "Revoke") else "")
        define("etcdserverpb.Auth", _name, f"auth/{_kind}/{_verb}".lower(), f"Auth{_name}")
define("etcdserverpb.Auth", "UserChangePassword", "auth/user/changepw", "AuthUserChangePassword")
define("etcdserverpb.Auth", "Authenticate", "auth/authenticate")
for _name in ("List", "Add", "Remove", "Update", "Promote"):
    define("etcdserverpb.Cluster", f"Member{_name}", f"cluster/member/{_name.lower()}")
for _name in ("MemberRemove", "MemberUpdate", "MemberPromote"):
    METHODS[_name] = METHODS[_name]._replace(response=METHODS["MemberList"].response)
for _name in ("Status", "Alarm", "Defragment", "Snapshot", "Downgrade", "HashKV"):
    define("etcdserverpb.Maintenance", _name, f"maintenance/{_name.lower()}")
define("etcdserverpb.Maintenance", "Hash", "maintenance/hash", "HashKV")
define("etcdserverpb.Maintenance", "MoveLeader", "maintenance/transfer-leadership")
define("grpc.health.v1.Health", "Check", "", "HealthCheck")
METHODS["Health.Check"] = METHODS.pop("Check")
METHODS["Health.Watch"] = METHODS["Health.Check"]._replace(path="/grpc.health.v1.Health/Watch")


def etcdctl(node, *words, succeeds=True, scheme="http", stdin=""):
    limits = [f"--dial-timeout={LIMIT}s", f"--command-timeout={LIMIT}s"]
    command = [ETCDCTL, f"--endpoints={scheme}://{node.etcd_address}", *limits, *words]
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=LIMIT, env={})
    assert (result.returncode == 0) == succeeds, result.stdout + result.stderr
    return result.stdout + result.stderr
