"""Some cluster tests once more, on a booted host, with each node run as the unit that ships: whatever the
unit takes away from the daemon, it has to do without it."""

import re
import subprocess
from pathlib import Path

import pytest

from hosts import Host
from packages import REPOSITORY

PLACE = Path("/srv/raftkv")
LIMIT = 1800  # seconds
# One test for each thing that the daemon does and a sandbox could forbid.
SELECTED = {
    "daemon/test_start.py": [  # files, locks and ports
        "test_drop_ins_win_over_the_file",
        "test_a_port_in_use_is_named",
        "test_a_data_directory_in_use_is_refused_and_its_user_serves_on",
    ],
    "interfaces/test_bus.py": [
        "test_a_megabyte_goes_through_the_bus",
        "test_nodes_serve_on_over_tcp_without_their_bus_and_are_on_it_again_when_it_is_back",
    ],
    "keys/test_consistency.py": ["test_concurrent_writes_and_reads"],  # reader threads
    "members/test_joining.py": ["test_a_node_finds_the_leader_through_a_follower"],
    "members/test_moving.py": ["test_the_only_member_moves_itself"],
    "members/test_snapshots.py": ["test_a_wiped_node_gets_the_state_under_its_old_name"],
    "recovery/test_backup.py": ["test_a_backup_of_a_follower_makes_a_new_cluster"],
    "recovery/test_crashes.py": ["test_large_values_survive_when_all_nodes_are_killed_at_once"],
    "recovery/test_disaster.py": ["test_a_node_that_lost_the_others_is_recovered_as_documented"],
    "security/test_passwords.py": ["test_a_byte_order_mark_and_crlf_are_not_part_of_a_password"],
    "security/test_tls.py": ["test_a_cluster_takes_over_new_certificates_without_losing_a_connection"],
}


@pytest.fixture
def host(work, installed_root):
    host = Host(work, installed_root, 7)
    host.boot()
    tracked = subprocess.check_output([REPOSITORY / "scripts/list-sources"])
    archive = subprocess.check_output(["tar", "-C", REPOSITORY, "--null", "--files-from=-", "-cf", "-"], input=tracked)
    host.run("mkdir", "-p", PLACE)
    subprocess.run(host.enter("tar", "-C", PLACE, "-xf", "-"), input=archive, check=True)
    host.run(
        "sh", "-ec",
        f"""
        mkdir -p {PLACE}/built/src/daemon {PLACE}/built/src/raftkvctl {PLACE}/built/src/bench {PLACE}/tmp
        ln -s /usr/sbin/raftkvd {PLACE}/built/src/daemon
        ln -s /usr/bin/raftkvctl {PLACE}/built/src/raftkvctl
        ln -s /usr/bin/raftkv-bench {PLACE}/built/src/bench
        """,
    )  # fmt: skip
    yield host
    host.scrap()


def test_the_cluster_tests_pass_with_nodes_that_are_units(host):
    tests = [f"tests/cluster/{file}::{name}" for file, names in SELECTED.items() for name in names]
    said = host.run(
        "env", "--chdir", PLACE, f"TMPDIR={PLACE}/tmp", f"RAFTKV_BUILD={PLACE}/built", "RAFTKV_AS_UNITS=yes",
        "/usr/bin/python3", "-m", "pytest", "-q", "-p", "no:cacheprovider", "-n", "3", "--dist", "loadfile",
        "--rootdir=.", "-rpfEs", *tests, limit=LIMIT,
    )  # fmt: skip
    assert set(re.findall(r"^PASSED ([^\s\[]+)", said, re.MULTILINE)) == set(tests), said
