"""Chooses the breadth of a whole run: which tests run again under sanitizers, and what clang-tidy checks.

Both cover every file that has changed since the base commit. The cache remembers a check that has passed,
until one of its changed files changes again. RAFTKV_ROTATION is "all", or a number that adds a sixteenth of
the other tests."""

import hashlib
import os
import re
import shutil
import subprocess
from collections.abc import Iterable
from functools import cache
from pathlib import Path

import unrun
from builds import CACHE, REPOSITORY

SHARES = 16
# It looks for memory errors all over the daemon.
ALWAYS = ["tests/cluster/security/test_churn.py"]

# How the paths of sources begin, and those of their tests. The longest match counts. All unit tests run under
# sanitizers anyway.
TESTS_OF = {
    "proto": ["cluster/keys/test_request_options", "cluster/security/test_bad_input"],
    "proto/dbus": ["cluster/interfaces/test_bus", "cluster/cli/test_commands_over_bus"],
    "src/api/dbus": ["cluster/interfaces/test_bus"],
    "src/api/etcd": ["etcd/"],
    "src/api/native": ["cluster/load/", "cluster/security/test_bad_input"],
    "src/api/rpc": ["cluster/interfaces/test_rpc", "cluster/interfaces/test_etcd_port"],
    "src/backup": ["cluster/recovery/test_archive_source", "cluster/recovery/test_import_backup"],
    "src/backup/archive": ["cluster/recovery/test_archive"],
    "src/backup/etcd": ["etcd/test_snapshot"],
    "src/backup/format": ["cluster/recovery/test_backup", "cluster/members/test_snapshots"],
    "src/base": ["cluster/keys/test_writes", "cluster/cli/test_input"],
    "src/bench": ["cluster/cli/test_output_and_errors"],
    "src/client": ["cluster/cli/"],
    "src/client/backup/archive": ["cluster/recovery/test_archive"],
    "src/client/backup/backup": ["cluster/recovery/test_backup"],
    "src/client/certificates": ["cluster/security/test_certificates", "cluster/security/test_renewal"],
    "src/client/certificates/certificate_list": ["cluster/security/test_ended_access"],
    "src/client/certificates/certificate_revoke": [
        "cluster/security/test_ended_access",
        "cluster/security/test_revocation",
    ],
    "src/client/certificates/cluster_crl": ["cluster/security/test_ended_access"],
    "src/client/certificates/local_cluster": ["cluster/security/test_ended_access"],
    "src/client/certificates/new_authority": ["cluster/setup/test_new_authority"],
    "src/client/compare": ["cluster/recovery/test_undo", "cluster/configuration/test_push"],
    "src/client/pull": ["cluster/configuration/test_pull"],
    "src/client/pull/one_at_a_time": ["cluster/configuration/test_r"],
    "src/client/rollout": ["cluster/configuration/test_r"],
    "src/client/settings": ["cluster/cli/test_configuration", "cluster/setup/test_routes"],
    "src/client/setup": ["cluster/setup/"],
    "src/client/write": ["cluster/configuration/test_push", "cluster/recovery/test_undo"],
    "src/client/write/import": ["cluster/cli/test_key_commands", "cluster/recovery/test_import_backup"],
    "src/client/write/writes": ["cluster/cli/test_key_commands"],
    "src/client/etcd": ["etcd/test_move"],
    "src/client/grpc": ["etcd/test_move"],
    "src/config": ["cluster/daemon/test_start", "cluster/cli/test_configuration"],
    "src/config/shared_options": ["cluster/setup/test_shared_settings"],
    "src/daemon": ["cluster/daemon/"],
    "src/daemon/tools": ["cluster/recovery/test_disaster", "cluster/recovery/test_salvage"],
    "src/etcd_command": ["cluster/daemon/test_etcd", "etcd/test_etcd_", "etcd/test_snapshot_command"],
    "src/kv": ["cluster/keys/", "sim/"],
    "src/library": ["cluster/interfaces/test_library", "cluster/interfaces/test_client_networks"],
    "src/library/replaced": ["cluster/setup/test_replaced_clusters"],
    "src/metrics": ["cluster/daemon/test_metrics"],
    "src/net": ["cluster/load/test_backpressure", "cluster/daemon/test_listening"],
    "src/net/http": ["cluster/interfaces/test_http", "cluster/interfaces/test_rpc"],
    "src/net/peer": ["cluster/members/test_moving", "cluster/security/test_forged_messages"],
    "src/node": ["cluster/members/", "cluster/storage/", "sim/"],
    "src/offline": ["cluster/recovery/test_disaster", "cluster/recovery/test_salvage"],
    "src/offline/migrate": ["cluster/upgrades/test_migration"],
    "src/raft": ["cluster/members/", "sim/"],
    "src/service": ["cluster/keys/", "sim/"],
    "src/service/auth": ["cluster/security/test_users", "cluster/security/test_passwords", "etcd/test_auth"],
    "src/service/cluster": ["cluster/interfaces/test_admin_requests"],
    "src/service/invite": ["cluster/security/test_invitations"],
    "src/store": ["cluster/storage/", "cluster/recovery/test_crashes", "sim/"],
    "src/tls": ["cluster/security/test_tls", "cluster/security/test_etcd_rules"],
    "src/tls/certificates": ["cluster/security/test_certificates", "cluster/security/test_re"],
}


def git(*words: str) -> list[str] | None:
    """None if it fails, as it does without the history."""
    if not shutil.which("git"):
        return None
    result = subprocess.run(["git", "--git-dir=.git", *words], cwd=REPOSITORY, capture_output=True, text=True)
    return None if result.returncode else result.stdout.splitlines()


def rotation_of_commit() -> str:
    """From its hash, which a shallow clone knows too."""
    return str(int((git("rev-parse", "HEAD") or ["0"])[0][:4], 16))


def is_full() -> bool:
    return os.environ["RAFTKV_ROTATION"] == "all"


def all_files() -> set[str]:
    return set(subprocess.check_output([REPOSITORY / "scripts/list-sources"], text=True).split("\0")) - {""}


@cache
def base_commit() -> str:
    """By default that of the latest release."""
    releases = re.findall(r"Released at commit (\w+)", (REPOSITORY / "debian/changelog").read_text())
    return os.environ.get("RAFTKV_BASE") or releases[0]


@cache
def changed_files() -> frozenset[str]:
    """Committed or not. If the history lacks the base commit, all files count as changed."""
    different = git("diff", "--name-only", "--no-renames", base_commit(), "--")
    if different is None:
        print(f"Breadth: all files count as changed, because the history lacks {base_commit()}", flush=True)
        return frozenset(all_files())
    return frozenset([*different, *(git("ls-files", "--others", "--exclude-standard") or [])])


@cache
def digest_of(name: str) -> str:
    path = REPOSITORY / name
    return hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else "deleted"


class Check:
    """One run of a tool, and the changed files that call for it."""

    def __init__(self, name: str, changed: Iterable[str]) -> None:
        self.digests = sorted((file, digest_of(file)) for file in changed)
        key = hashlib.sha256(repr([name, base_commit(), self.digests]).encode()).hexdigest()
        self.record: Path = CACHE / "passed" / key

    def is_due(self) -> bool:
        return bool(self.digests) and not self.record.exists()

    def remember_pass(self) -> None:
        self.record.parent.mkdir(parents=True, exist_ok=True)
        self.record.touch()


@cache
def tests_of(name: str) -> tuple[str, ...]:
    """How the paths of a file's tests begin. A file in tests stands for itself."""
    if name.endswith(("meson.build", ".md")):
        return ()
    row = max((start for start in TESTS_OF if name.startswith(start)), key=len, default=None)
    return tuple(f"tests/{test}" for test in TESTS_OF[row]) if row else (name,)


def report(what: str, chosen: list[str], total: int) -> None:
    if len(chosen) < total:
        print(f"Breadth: {len(chosen)} of {total} {what}: {' '.join(chosen)}", flush=True)
        unrun.record("left out", f"{total - len(chosen)} of {total} {what}")


def under_sanitizers(what: str, paths: dict[str, str]) -> dict[str, Check]:
    """Of the tests with these paths, returns those that run again in this run, and reports the others."""
    checks = {
        test: Check(f"ASan {test}", (name for name in changed_files() if path.startswith(tests_of(name))))
        for test, path in paths.items()
    }
    if is_full():
        return checks
    turn = ALWAYS + list(paths)[int(os.environ["RAFTKV_ROTATION"]) % SHARES :: SHARES]
    chosen = {test: check for test, check in checks.items() if test in turn or check.is_due()}
    report(f"{what} under ASan", list(chosen), len(paths))
    return chosen
