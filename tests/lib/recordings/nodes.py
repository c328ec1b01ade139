"""Recordings of nodes on loopback. Each recorder fills a directory, and returns the facts."""

import shutil
import time
from contextlib import closing, contextmanager

from lib.archiver import Archiver
from lib.cluster import Cluster
from lib.damage import FINISHED, lose_keys, lose_log, wait_until_flushed
from lib.etcd_command import Member, initial_cluster
from lib.proxy import Proxy
from lib.values import MIB
from lib.waiting import PATIENT, wait_until
from lib.writers import Writers

REPAIRS = [f"{lost}-{phase}" for lost in ("keys", "log") for phase in ("waiting", "receiving")]
REPAIRED = {b"repaired/%d" % number: bytes([number]) * MIB for number in range(16)}  # more than sockets hold


@contextmanager
def running_cluster(recording, programs, size, settings=PATIENT):
    with closing(Cluster(settings=settings)) as cluster:
        cluster.program = programs / "daemon/raftkvd"
        first = cluster.make_node(bootstrap=True, ports=recording.ports(0))
        first.start()
        cluster.nodes.append(cluster.outsiders.pop())
        for number in range(1, size):
            node = cluster.make_node(ports=recording.ports(number))
            node.start()
            cluster.add(node)
        cluster.wait_until_all_have_met()
        cluster.wait_until_all_are_equal()
        yield cluster


def keep(directory, *nodes):
    for node in nodes:
        shutil.copytree(node.data, directory / node.name, ignore=shutil.ignore_patterns("ballast"))


def record_cluster(recording, programs, directory):
    """Three members that were killed under load, one after the other. nodeC lacks acknowledged writes, and
    only the leader, nodeA, has the last entries of its log."""
    with running_cluster(recording, programs, 3) as cluster:
        first, second, third = cluster.nodes
        writers = Writers([first], count=4, writes=10**9, timeout_ms=1000).start()
        for node, goal in (third, 200), (second, 400):
            wait_until("writes are acknowledged", lambda: len(writers.acknowledged) >= goal)
            node.kill()
        committed = first.status().last_index
        with first.client() as client:
            client.send("put", key=b"uncommitted", value=b"value")
            wait_until("the log has grown", lambda: first.status().last_index > committed)
            writers.stop()
        first.kill()
        keep(directory, *cluster.nodes)
    return dict(acknowledged=writers.acknowledged, unknown=writers.unknown)


def record_images(recording, programs, directory):
    """Disk images of three members. That of nodeC has a term and writes that the others lack."""
    with running_cluster(recording, programs, 3) as cluster:

        def write_and_take_images(value, *nodes):
            cluster.put_each(cluster.leader(), [(b"owner", value)] * 5)
            cluster.wait_until_all_are_equal()
            for node in nodes:
                wait_until_flushed(node)
                node.pause()
                keep(directory, node)
                node.resume()

        write_and_take_images(b"first", *cluster.nodes[:2])
        cluster.change("transfer_leadership", name=cluster.followers()[0].name)
        write_and_take_images(b"lost", cluster.nodes[2])
    return {}


def interrupt_a_repair(recording, cluster, case):
    """Damages the new non-voter nodeB, and kills it during its repair. Its peers know it by the ports of
    number 1, where a proxy stalls the transfer."""
    lost, phase = case.split("-")
    node = cluster.make_node()
    with Proxy(node.peer_port, listen=("127.0.0.1", recording.ports(1)[1])) as proxy:
        node.settings = (f"AdvertisePeers={proxy.address}", *node.settings)
        node.write_configuration()
        node.start()
        cluster.change("add_nonvoter", name=node.name, peer_address=proxy.address)
        cluster.put_each(cluster.leader(), REPAIRED.items())
        wait_until("it has the data", lambda: len(node.contents()) == len(REPAIRED))
        wait_until_flushed(node)
        node.stop()
        {"keys": lose_keys, "log": lose_log}[lost](node)
        proxy.allow(0)
        node.start()
        if phase == "receiving":
            proxy.allow(4 * MIB)
            wait_until("a part has arrived", lambda: not proxy.passes.is_set())
        node.kill()
    assert (node.data / ("damaged" if phase == "receiving" else "stand-in")).exists()
    assert FINISHED not in node.said()
    return node


def record_repair(recording, programs, directory):
    for case in REPAIRS:
        with running_cluster(recording, programs, 1) as cluster:
            node = interrupt_a_repair(recording, cluster, case)
            cluster.kill_all_at_once()
            keep(directory / case, *cluster.nodes, node)
    return {}


def archive_a_change(archiver, node, value, ahead=0, **options):
    """Returns a revision and a time at which the key has this value. The clock is `ahead` seconds ahead."""
    archiver.start(**options)
    archiver.wait_until_it_has(0)
    with node.client() as client:
        revision = wait_until("it is written", lambda: client.put(b"key", value)).revision
    second = int(time.time()) + ahead + 1
    archiver.wait_until_it_has_time(second + 1)
    archiver.stop()
    return dict.fromkeys([str(revision), time.strftime("%FT%TZ", time.gmtime(second))], value)


def record_archive(recording, programs, directory):
    """A node, and its archive with a base and two changes."""
    with running_cluster(recording, programs, 1) as cluster:
        (node,), points = cluster.nodes, {}
        with Archiver(directory, f"--endpoints={node.client_address}") as archiver:
            for value in b"first", b"second":
                points |= archive_a_change(archiver, node, value, program=programs / "raftkvctl/raftkvctl")
        node.stop()
        keep(directory, node)
    return dict(points=points)


def etcd_members(recording, directory):
    members = [Member(directory, f"etcd{number + 1}", ports=recording.ports(number)) for number in range(3)]
    for member in members:
        member.settings["initial-cluster"] = initial_cluster(members)
    return members


def record_etcd(recording, programs, directory):
    """Three stopped members of raftkv-etcd."""
    with closing(Cluster()) as cluster:
        cluster.nodes += etcd_members(recording, cluster.directory)
        for member in cluster.nodes:
            member.program = programs / "etcd_command/raftkv-etcd"
        cluster.start_all()
        cluster.put(cluster.leader(), b"key", b"value")
        cluster.wait_until_all_are_equal()
        facts = dict(ids=[member.status().id for member in cluster.nodes], contents=member.contents())
        for member in cluster.nodes:
            member.stop()
        keep(directory, *cluster.nodes)
    return facts


RECORDERS = {
    "archive": record_archive,
    "cluster": record_cluster,
    "etcd": record_etcd,
    "images": record_images,
    "repair": record_repair,
}
