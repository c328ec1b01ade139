"""After a power cut at any moment, the nodes start, and have all that they have acknowledged."""

import pytest

from conversion import Conversion, restore_with_etcd
from data import Data
from matrix import MATRIX, each_kernel
from set_up import SetUp, on_machine
from volumes import FORMAT

# How many cuts each activity gets in the whole matrix, by scenario and number of nodes.
CUTS = {(Data, 1): 2, (Data, 3): 1, (SetUp, 1): 3, (SetUp, 3): 1}


def record(scenario, activities):
    """Performs the activities. Maps each activity's name to the moments at which its power can be cut."""
    history, moments = scenario.volume.disk.history, {}
    for activity in activities:
        for _ in getattr(scenario, activity)():
            begin = history.now()
        moments[activity] = [*history.flushes(begin, history.now()), history.now()]
    return moments


def check_cut(scenario, history, moment, random):
    scenario.boot_from(history.image_after_cut(moment, random), history.note_at(moment))
    scenario.check()


def check_cuts(scenario, count, random):
    history = scenario.volume.disk.history
    for name, moments in record(scenario, scenario.ACTIVITIES).items():
        for moment in random.sample(moments, count):
            known = history.note_at(moment)
            print(f"A cut in {name}, at flush {moments.index(moment)} of {len(moments)}: {known}")
            check_cut(scenario, history, moment, random)
            scenario.verify()


@pytest.mark.parametrize("kernel", ["6.12"])
def test_a_node_survives_a_short_series_of_power_cuts(make_scenario, random):
    check_cuts(make_scenario(Data, "xfs"), 2, random)


@pytest.mark.long
@pytest.mark.parametrize("kernel, file_system, size, kind", MATRIX)
def test_nodes_survive_power_cuts_in_each_activity(make_scenario, file_system, size, kind, random):
    check_cuts(make_scenario(kind, file_system, size), CUTS[kind, size], random)


@each_kernel
def test_a_power_cut_is_found_to_lose_writes_if_syncs_are_turned_off(make_scenario):
    node = make_scenario(Data, "ext4", syncs=False)
    record(node, ["first_start"])
    node.guest.run("sync")
    record(node, ["writes"])
    node.cut_power()
    with pytest.raises(AssertionError, match=r"n1 has only \d+ of \d+ writes|n1 has exited.*damaged"):
        node.check()


@each_kernel
def test_new_keys_and_certificates_survive_a_power_cut_on_btrfs(make_scenario):
    """If a file is synced while it has no name, btrfs logs it as empty, even if it gets a name later."""
    machine = make_scenario(SetUp, "btrfs")
    contents = "find /mnt/db1/etc -type f | sort | xargs sha256sum"
    machine.guest.run(on_machine("db1", "sync"))
    for command in ["authority", "node db1", "node db1 --force", "revoke node db1"]:
        status = 7 if "revoke" in command else 0  # the CRL still has to be copied
        machine.guest.run(on_machine("db1", f"raftkvctl certificate {command}") + f"; test $? = {status}")
        written = machine.guest.run(contents)
        machine.cut_power()
        assert machine.guest.run(contents) == written, command


@pytest.fixture(scope="module")
def restored(tmp_path_factory):
    return restore_with_etcd(tmp_path_factory.mktemp("etcd"))


@pytest.mark.long
@pytest.mark.parametrize("kernel, file_system", [("6.12", name) for name in FORMAT])
def test_a_conversion_survives_a_power_cut_at_any_moment(make_scenario, file_system, restored, random):
    member = make_scenario(Conversion, file_system, restored=restored)
    history = member.volume.disk.history
    converting, starting = record(member, member.ACTIVITIES).values()
    for moment in [*converting, *random.sample(starting[:-1], 2), starting[-1]]:
        print(f"A cut at moment {moment}. The conversion has {len(converting)}, up to {converting[-1]}")
        check_cut(member, history, moment, random)
    member.verify()


@pytest.mark.long
@pytest.mark.parametrize("kernel", ["6.12"])
def test_a_conversion_is_found_to_lose_data_if_syncs_are_turned_off(make_scenario, restored):
    member = make_scenario(Conversion, "xfs", restored=restored, syncs=False)
    record(member, ["conversion"])
    member.guest.run("touch /mnt/other && sync /mnt/other")  # commits the names, but not the contents
    member.cut_power()
    with pytest.raises(AssertionError, match="etcd has exited|the member has only"):
        member.check()
