"""What the cluster tests share: clusters of real nodes, and what the nodes said when a test fails.

RAFTKV_BUILD names the build directory whose programs are tested; scripts/test sets it."""

import gc
import os
import shutil
import signal
import tempfile
from contextlib import ExitStack

import pytest

from lib import figures
from lib.bus import ALLOW_ALL, Bus
from lib.certificates import Authority
from lib.cluster import RAFTKV_BENCH, RAFTKVCTL, RAFTKVD, Cluster, Node, make_directory
from lib.machines import Network
from lib.recordings import OF_MACHINES, Recording
from lib.secured import Secured
from lib.small_disks import Disk, own_mounts
from lib.waiting import PATIENT

pytest_plugins = ["lib.crashes"]

_open_clusters = []
JOURNAL_LINES = 40


def pytest_collection_modifyitems(config, items):
    if not config.getoption("-m"):
        items[:] = [item for item in items if not item.get_closest_marker("long")]


def pytest_collection_finish():
    """On a busy machine, a garbage collection over all collected tests stops every proxy for a second."""
    gc.freeze()


def _end(number, frame):
    raise KeyboardInterrupt


def pytest_terminal_summary(terminalreporter):
    for line in figures.lines():
        terminalreporter.write_line(line)


def pytest_sessionstart(session):
    # So that a time limit around the tests ends their nodes and removes their files.
    signal.signal(signal.SIGTERM, _end)
    # What runs in the background may ignore these, and so would all that the tests start. A handler is not inherited.
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
    for program in (RAFTKVD, RAFTKVCTL, RAFTKV_BENCH):
        if not program.exists():
            pytest.exit(f"{program} is missing: build it, or set RAFTKV_BUILD", returncode=2)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol():
    """What clients remember, such as replaced clusters, must reach neither other tests nor the user's home."""
    with tempfile.TemporaryDirectory(prefix="raftkv-state-", ignore_cleanup_errors=True) as state:
        os.environ["XDG_STATE_HOME"] = state
        yield


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    if not report.failed:
        return
    for cluster in _open_clusters:
        for node in cluster.nodes + cluster.outsiders:
            if node.journal.exists():
                lines = node.said().splitlines()[-JOURNAL_LINES:]
                report.sections.append((f"what {node.name} said", "\n".join(lines)))


def _make(size, settings=(), bus=None):
    cluster = Cluster(bus or Bus(), settings)
    _open_clusters.append(cluster)
    return cluster.start(size) if size else cluster


def _close(cluster):
    try:
        cluster.close()
    finally:
        cluster.bus.close()
        _open_clusters.remove(cluster)


def _close_from(before):
    """Closes the clusters made since then, all of them also when one does not end well."""
    with ExitStack() as stack:
        for cluster in _open_clusters[before:]:
            stack.callback(_close, cluster)


@pytest.fixture(scope="module")
def bus_program():
    """on_both_buses in lib.bus replaces this."""
    return "dbus-daemon"


@pytest.fixture
def make_cluster(bus_program):
    """Makes clusters that are the test's own, for tests that hurt them."""
    before = len(_open_clusters)

    def make(size=3, settings=(), bus_rules=ALLOW_ALL):
        return _make(size, settings, Bus(bus_program, bus_rules))

    yield make
    _close_from(before)


@pytest.fixture(scope="module")
def _shared_cluster(bus_program):
    before = len(_open_clusters)
    try:
        yield _make(3, PATIENT, Bus(bus_program))
    finally:
        _close_from(before)


@pytest.fixture
def bus(cluster):
    """The private bus of the shared nodes."""
    return cluster.bus


@pytest.fixture
def cluster(_shared_cluster):
    """Three nodes, shared by the tests of a file. A test has to leave them as they were, and leadership moves only as
    it says."""
    pids = [node.process.pid for node in _shared_cluster.nodes]
    yield _shared_cluster
    for node, pid in zip(_shared_cluster.nodes, pids):
        assert node.is_running() and node.process.pid == pid, f"{node.name} has ended"


@pytest.fixture
def directory():
    path = make_directory()
    yield path
    shutil.rmtree(path)


@pytest.fixture
def unpack_recording(directory):
    """Request it before the fixtures that stop nodes, so that its ports stay reserved until then."""
    with ExitStack() as recordings:

        def unpack(kind, release):
            place = directory / "recorded" if kind in OF_MACHINES else directory
            place.mkdir(exist_ok=True)
            return recordings.enter_context(Recording(kind, release)).unpack(place)

        yield unpack


@pytest.fixture
def network(directory):
    """Has no machines yet."""
    made = Network(directory)
    yield made
    made.close()


@pytest.fixture
def make_node(directory):
    """Makes nodes without a bus, which are stopped in the end."""
    nodes = []

    def make(name="nodeA", place=directory, **options):
        place.mkdir(exist_ok=True)
        nodes.append(Node(place, name, **options))
        return nodes[-1]

    yield make
    for node in nodes:
        if node.is_running():
            node.stop()


@pytest.fixture
def authority(directory):
    return Authority(directory)


@pytest.fixture
def secured(make_cluster, authority):
    return Secured(make_cluster(0), authority)


@pytest.fixture
def small_disks(make_cluster):
    """Three nodes, and their disks by name."""
    cluster = make_cluster(0, ["ReserveBytes=32M"])
    make_node = cluster.make_node

    def make_node_on_its_disk(*args, **options):
        node = make_node(*args, **options)
        node.data.mkdir(mode=0o700)
        launch = node.launch
        node.launch = lambda wrapper=(), **v: launch([*own_mounts(node.data), *wrapper], **v)
        return node

    cluster.make_node = make_node_on_its_disk
    cluster.start(3)
    pids = [node.process.pid for node in cluster.nodes]
    disks = {node.name: Disk(node.process, node.data) for node in cluster.nodes}
    for disk in disks.values():
        disk.wait_for_ballast()  # or it would race with the test for the free space
    yield cluster, disks
    assert [node.process.pid for node in cluster.nodes] == pids
    assert all(node.process.poll() in (None, 0) for node in cluster.nodes)
