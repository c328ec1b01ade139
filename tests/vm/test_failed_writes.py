"""The disk fails for a while, and the nodes are restarted without a reboot. What they acknowledge afterwards
must survive a power cut, although the kernel may never write the pages that it has failed to write once."""

import math

import pytest

from data import FILLER, Data
from faults import DataErrors, FullPool, WriteErrors
from matrix import MATRIX, each_kernel
from volumes import ThinVolume, Volume

# For each activity: about how many disk requests it makes for each node, and how many new blocks it takes
# from a thin pool. The numbers are those of the file system that needs the fewest. A fault strikes at a
# random one of these requests or blocks.
EXTENTS = {
    "first_start": (100, 4),
    "writes": (50, 6),
    "merge": (50, 3),
    "snapshot": (30, 5),
    "backup": (6, 2),
    "restore": (100, 4),
    "set_up": (200, 4),
}
REPETITIONS = 10


def write_errors(scenario, activity, random):
    requests = EXTENTS[activity][0] * scenario.size
    return WriteErrors(scenario.volume, random.randrange(requests), random.choice([1, 3, math.inf]))


def full_pool(scenario, activity, random):
    blocks = EXTENTS[activity][1] * scenario.size
    return FullPool(scenario.volume, random.randrange(blocks))


def perform_with_fault(scenario, activity, make_fault, random):
    """Repeats the activity until the fault has struck."""
    for repetition in range(REPETITIONS):
        for _ in getattr(scenario, activity)():
            if repetition == 0:
                scenario.fault = make_fault(scenario, activity, random)
                print(f"In {activity}: {scenario.fault}")
        scenario.recover()
        if not scenario.fault:
            return
    raise AssertionError(f"{activity} does not meet {scenario.fault}")


def combinations():
    """Generates the test cases. To halve the run time, each activity meets only one of the two faults in each
    combination. It meets the other fault in the combinations with the other kernel, or with the other number
    of nodes."""
    for kernel, file_system, size, kind in MATRIX:
        for number, (volume, make_fault) in enumerate([(Volume, write_errors), (ThinVolume, full_pool)]):
            first = (number + (kernel == "6.1") + (size == 3)) % 2
            if activities := kind.ACTIVITIES[first::2]:
                name = "-".join([kernel, file_system, str(size), make_fault.__name__, *activities])
                yield pytest.param(kernel, file_system, size, kind, volume, make_fault, activities, id=name)


@pytest.mark.long
@pytest.mark.parametrize("kernel, file_system, size, kind, volume, make_fault, activities", combinations())
def test_nodes_survive_failed_writes_in_each_activity(
    make_scenario, file_system, size, kind, volume, make_fault, activities, random
):
    scenario = make_scenario(kind, file_system, size, volume)
    if activities[0] != kind.ACTIVITIES[0]:
        scenario.check()  # which starts the nodes
    for activity in activities:
        perform_with_fault(scenario, activity, make_fault, random)
        scenario.work()
        scenario.cut_power(random)
        scenario.check()
    scenario.verify()


@each_kernel
@pytest.mark.parametrize("cause", ["EIO", "pool"])
def test_writes_after_a_failed_sync_of_the_log_survive_a_power_cut(make_scenario, cause):
    """The failed write needs new blocks. In Linux 6.12, ext4 then treats those as unwritten for as long as
    their pages are cached, whatever is written to them later."""
    node = make_scenario(Data, "ext4", volume=ThinVolume)
    node.start_nodes()
    node.write(2)
    node.call("snapshot")
    node.guest.run("sync")  # so that the log is the only file with anything to write
    node.fault = FullPool(node.volume, 0) if cause == "pool" else DataErrors(node.volume, FILLER)
    node.put_filler(1_000_000)
    assert not node.fault, "the fault has not struck"
    assert node.journal("n1").count(" is ready") > 1 and node.remounts == 0
    node.work()
    node.cut_power()
    node.check()
    node.verify()
