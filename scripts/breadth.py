"""Chooses the breadth of a whole run: which tests run again under sanitizers, and what clang-tidy checks.

Every test runs without sanitizers in any case. RAFTKV_ROTATION is "all", or a number that selects a
sixteenth of the repetitions; 16 successive commits cover all of them."""

import math
import os
import shutil
import subprocess
from collections.abc import Iterable
from functools import cache

import unrun
from builds import REPOSITORY

SHARES = 16
CONCERNED_MAX = 6  # tests of the changed files, so that no commit makes the run much longer
CHANGES = ["diff --name-only HEAD~", "diff --name-only @{upstream}...", "ls-files -o --exclude-standard"]

# Folders of sources, and how the paths of their tests begin. All unit tests run under sanitizers anyway.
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
    "src/client": ["cluster/cli/"],
    "src/client/backup/archive": ["cluster/recovery/test_archive"],
    "src/client/backup/backup": ["cluster/recovery/test_backup"],
    "src/client/certificates": ["cluster/security/test_certificates", "cluster/security/test_renewal"],
    "src/client/write/push": ["cluster/configuration/test_push"],
    "src/client/compare": ["cluster/recovery/test_undo", "cluster/configuration/test_push"],
    "src/client/pull": ["cluster/configuration/test_pull"],
    "src/client/pull/one_at_a_time": ["cluster/configuration/test_r"],
    "src/client/rollout": ["cluster/configuration/test_r"],
    "src/client/setup": ["cluster/setup/"],
    "src/client/etcd": ["etcd/test_move"],
    "src/client/grpc": ["etcd/test_move"],
    "src/config": ["cluster/daemon/test_start", "cluster/cli/test_configuration"],
    "src/daemon": ["cluster/daemon/"],
    "src/daemon/tools": ["cluster/recovery/test_disaster", "cluster/recovery/test_salvage"],
    "src/etcd_command": ["cluster/daemon/test_etcd", "etcd/test_etcd_", "etcd/test_snapshot_command"],
    "src/kv": ["cluster/keys/", "sim/"],
    "src/library": ["cluster/interfaces/test_library", "cluster/interfaces/test_client_networks"],
    "src/metrics": ["cluster/daemon/test_metrics"],
    "src/net": ["cluster/load/test_backpressure", "cluster/daemon/test_listening"],
    "src/net/http": ["cluster/interfaces/test_http", "cluster/interfaces/test_rpc"],
    "src/net/peer": ["cluster/members/test_moving", "cluster/security/test_forged_messages"],
    "src/node": ["cluster/members/", "cluster/storage/", "sim/"],
    "src/offline": ["cluster/recovery/test_disaster", "cluster/recovery/test_salvage"],
    "src/offline/migrate": ["cluster/upgrades/test_migration"],
    "src/raft": ["cluster/members/", "sim/"],
    "src/service": ["cluster/keys/", "sim/"],
    "src/service/auth": ["cluster/security/test_users", "cluster/security/test_passwords"],
    "src/service/cluster": ["cluster/interfaces/test_admin_requests"],
    "src/service/invite": ["cluster/security/test_invitations"],
    "src/store": ["cluster/storage/", "cluster/recovery/test_crashes", "sim/"],
    "src/tls": ["cluster/security/test_tls", "cluster/security/test_etcd_rules"],
    "src/tls/certificates": ["cluster/security/test_certificates", "cluster/security/test_re"],
}


def git(query: str) -> list[str]:
    """Nothing if the query fails, as it does for a commit without a parent."""
    if not shutil.which("git"):
        return []
    command = ["git", "--git-dir=.git", *query.split()]
    return subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True).stdout.splitlines()


def rotation_of_commit() -> str:
    return "".join(git("rev-list --count HEAD")) or "0"


def is_full() -> bool:
    return os.environ["RAFTKV_ROTATION"] == "all"


@cache
def changed_files() -> frozenset[str]:
    """The files of the last commit, and those that differ from the upstream branch or are not committed."""
    return frozenset(name for query in CHANGES for name in git(query))


def tests_of(changed: Iterable[str]) -> tuple[str, ...]:
    """How the paths of the tests of these files begin. A file in tests stands for itself."""
    prefixes = set()
    for name in changed:
        prefixes.add(name)
        for folder, tests in TESTS_OF.items():
            if name.startswith(folder):
                prefixes.update(f"tests/{test}" for test in tests)
    return tuple(prefixes)


def choose(paths: dict[str, str], rotation: int, changed: Iterable[str]) -> list[str]:
    """Of the tests with these paths: those whose turn it is, and some or all of the changed files'."""
    prefixes = tests_of(changed)
    concerned = [test for test, path in paths.items() if path.startswith(prefixes)]
    step = math.ceil(len(concerned) / CONCERNED_MAX) or 1
    chosen = {*list(paths)[rotation % SHARES :: SHARES], *concerned[rotation % step :: step]}
    return [test for test in paths if test in chosen]


def report(what: str, chosen: list[str], total: int) -> None:
    if len(chosen) < total:
        print(f"Breadth: {len(chosen)} of {total} {what}: {' '.join(chosen)}", flush=True)
        unrun.record("left out", f"{total - len(chosen)} of {total} {what}")


def under_sanitizers(what: str, paths: dict[str, str]) -> list[str]:
    """Returns the tests that run again in this run, and reports the others."""
    if is_full():
        return list(paths)
    chosen = choose(paths, int(os.environ["RAFTKV_ROTATION"]), changed_files())
    report(f"{what} under ASan", chosen, len(paths))
    return chosen
