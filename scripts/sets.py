"""The fixed lists that say which tests a run has. docs/internals/testing.md compares the runs."""

import os

import unrun

# The short run has all unit tests and the following ones. They need one build, the packages of
# `scripts/deps short`, and neither root nor the Git history.
SHORT_PROGRAMS = [
    "src/daemon/raftkvd",
    "src/raftkvctl/raftkvctl",
    "src/bench/raftkv-bench",
    "tests/lib/programs/library-user",
    "tests/lib/programs/library-holder",
]
SHORT_SIMULATIONS = ["seeds-401-410", "seeds-411-420"]
SHORT_FILES = {
    "cluster": [
        "tests/cluster/cli/test_commands_over_bus.py",
        "tests/cluster/cli/test_locks.py",
        "tests/cluster/configuration/test_pull.py",
        "tests/cluster/configuration/test_push.py",
        "tests/cluster/configuration/test_rollout.py",
        "tests/cluster/interfaces/test_bus.py",
        "tests/cluster/interfaces/test_etcd_port.py",
        "tests/cluster/keys/test_consistency.py",
        "tests/cluster/keys/test_reads.py",
        "tests/cluster/keys/test_writes.py",
        "tests/cluster/members/test_membership.py",
        "tests/cluster/python/test_python_package.py",
        "tests/cluster/recovery/test_backup.py",
        "tests/cluster/recovery/test_crashes.py",
        "tests/cluster/security/test_tls.py",
        "tests/cluster/security/test_users.py",
    ],
    "etcd": ["tests/etcd/test_kv.py"],
}
SHORT_LEFT_OUT = """Left out: most tests of daemons and of the simulator; upgrades; etcd's clients,
Kubernetes and Patroni; booted hosts; fault injection, sanitizers, fuzzing and lint.
To run them: scripts/test all"""

# scripts/test all repeats these tests under ASan, besides the unit tests.
SANITIZED_SIMULATIONS = ["seeds-1-10", "seeds-11-20", "images-12", "invitations", "rare-moments", "wipe"]
SANITIZED_FILES = {
    "cluster": [
        # Pushes, pulls, rollouts and crashes start many processes, which is slow under ASan.
        *(path for path in SHORT_FILES["cluster"] if "/configuration/" not in path and "crashes" not in path),
        "tests/cluster/interfaces/test_http1.py",  # on Debian 12, only this build has llhttp
        "tests/cluster/interfaces/test_library.py",
        "tests/cluster/interfaces/test_library_options.py",
        "tests/cluster/interfaces/test_library_registrations.py",
        "tests/cluster/security/test_churn.py",
    ],
    "etcd": SHORT_FILES["etcd"],
}
ALL_LEFT_OUT = """Left out: most repetitions under ASan, the programs of some releases, clang-tidy on
unchanged sources, and the long tests. To run them: scripts/test long"""


def is_full() -> bool:
    """Whether the suites run the set for a release, and not the set for each commit."""
    return bool(os.environ.get("RAFTKV_FULL"))


def short_has_run() -> bool:
    """Whether a short run has written to this run's ledger, as in CI. Its tests are then not repeated."""
    return "short" in unrun.read_ledger(unrun.ledger_path(), "run")
