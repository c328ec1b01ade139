"""What the short run of scripts/test consists of, besides all unit tests.

These tests need one build, the packages of `scripts/deps short`, and neither root nor the Git history."""

import unrun

PROGRAMS = [
    "src/daemon/raftkvd",
    "src/client/raftkvctl",
    "bench/raftkv-bench",
    "tests/lib/programs/library-user",
    "tests/lib/programs/library-holder",
]
SIMULATIONS = ["seeds-401-410", "seeds-411-420"]
FILES = {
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
LEFT_OUT = """Left out: most tests of daemons and of the simulator; upgrades; etcd's clients, Kubernetes and
Patroni; booted hosts; fault injection, sanitizers, fuzzing and lint. To run them: scripts/test all"""


def has_run() -> bool:
    """Whether a short run has written to this run's ledger, as in CI. Its tests are then not repeated."""
    return "short" in unrun.read_ledger(unrun.ledger_path(), "run")
