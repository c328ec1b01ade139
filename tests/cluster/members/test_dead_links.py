"""Links that a proxy keeps open although nothing gets through."""

import shutil
import time

import pytest

from lib.client import Refused
from lib.cluster import free_port
from lib.proxied import Proxied
from lib.waiting import wait_until

EXIT_STATUS_COPY = 4
DEAD = "is open, but nothing gets through"


@pytest.fixture
def proxied(make_cluster):
    cluster = make_cluster(0)
    for _ in range(3):
        cluster.make_node()
    with Proxied(cluster) as proxied:
        yield proxied


def test_all_links_are_replaced_when_the_proxies_have_lost_them(proxied):
    proxied.lose_connections()
    for node in proxied.cluster.nodes:
        wait_until("it has given up both links, used or not", lambda node=node: node.said().count(DEAD) >= 2)
    proxied.wait_until_it_works()


@pytest.mark.parametrize("moves", [False, True], ids=["at its address", "elsewhere"])
def test_a_member_returns_after_a_power_failure(proxied, moves):
    node = proxied.cluster.followers()[0]
    proxied.cut_power(node)
    if moves:
        node.peer_port = free_port()
        proxied.put_behind_proxy(node)
    node.start()
    proxied.wait_until_it_works()


def test_a_member_moves_away_from_a_proxy_that_is_slow_to_give_up(proxied):
    node = proxied.cluster.followers()[0]
    proxied.proxy_of(node).gives_up_after = 6  # longer than a hello may take
    proxied.cut_power(node)
    node.peer_port = free_port()
    proxied.put_behind_proxy(node)
    node.start()
    proxied.wait_until_it_works()


def test_a_member_moves_away_from_a_machine_that_was_lost_with_its_proxy(proxied):
    node = proxied.cluster.followers()[0]
    proxied.cut_power_with_proxy(node)
    node.peer_port = free_port()
    proxied.put_behind_proxy(node)
    node.start()
    proxied.wait_until_it_works()


def test_a_member_that_hung_before_it_lost_power_moves_after_the_advised_restart_of_its_proxy(proxied):
    node = proxied.cluster.followers()[0]
    old_proxy = proxied.proxy_of(node)
    old_proxy.gives_up_after = 6  # longer than a hello may take
    proxied.pause_until_probes_time_out(node)
    old_proxy.lose()
    proxied.cut_power(node)
    node.peer_port = free_port()
    proxied.put_behind_proxy(node)
    node.launch()
    wait_until("its journal says what to do", lambda: "restart the proxies" in node.said())
    old_proxy.cut()
    node.wait_until_it_answers()
    proxied.wait_until_it_works()


def test_a_paused_member_is_not_replaced_by_its_copy(proxied, make_node, directory):
    leader, original = proxied.cluster.leader(), proxied.cluster.followers()[0]
    copy = make_node(original.name, directory / "image")
    proxied.pause_until_probes_time_out(original)
    shutil.copytree(original.data, copy.data, ignore=shutil.ignore_patterns("ballast"))
    copy.launch()
    wait_until("the copy is refused", lambda: "is already connected" in leader.said())
    assert DEAD not in leader.said()
    original.resume()
    assert copy.wait_for_exit() == EXIT_STATUS_COPY
    proxied.wait_until_it_works()


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_a_clone_that_takes_the_address_of_a_running_member_exits(proxied, make_node, directory, role):
    leader = proxied.cluster.leader()
    original = leader if role == "leader" else proxied.cluster.followers()[0]
    proxy = proxied.proxy_of(original)
    clone = make_node(original.name, directory / "image")
    clone.settings = (f"AdvertisePeers={proxy.address}",)
    clone.write_configuration()
    original.pause()
    shutil.copytree(original.data, clone.data, ignore=shutil.ignore_patterns("ballast"))
    original.resume()
    proxy.target = clone.peer_port
    clone.launch()
    assert clone.wait_for_exit() == EXIT_STATUS_COPY
    assert "will not start with this directory again" in clone.said()
    for node in proxied.cluster.nodes:
        wait_until("it has recorded the copy", lambda node=node: "copy=" in (node.data / "runs").read_text())
    proxy.target = original.peer_port
    proxied.wait_until_it_works()


@pytest.mark.long
@pytest.mark.parametrize("role", ["follower", "leader"])
def test_an_original_that_a_clone_has_replaced_advises_no_recovery(proxied, make_node, directory, role):
    cluster = proxied.cluster
    original = cluster.leader() if role == "leader" else cluster.followers()[0]
    proxy = proxied.proxy_of(original)
    clone = make_node(original.name, directory / "image")
    clone.settings = (f"AdvertisePeers={proxy.address}",)
    clone.write_configuration()
    cluster.put(original, b"key", b"old")
    original.pause()
    shutil.copytree(original.data, clone.data, ignore=shutil.ignore_patterns("ballast"))
    proxy.target = clone.peer_port
    clone.start()
    with clone.client() as client:
        wait_until("the clone takes a write", lambda: client.put(b"key", b"new"))
    original.resume()
    wait_until("it is refused", lambda: "outdated copy" in original.said())

    with original.client() as client:
        with pytest.raises(Refused):
            client.put(b"key", b"lost", timeout_ms=1000)
        with pytest.raises(Refused):
            client.get(b"key", timeout_ms=1000)
    time.sleep(14)  # a member would report its wait for newer writes after 10 s; no event marks that time
    for _ in range(2):  # its event loop has made a whole turn since, however busy the machine is
        original.status()
    assert "raftkvctl recover" not in original.said()

    clone.stop()
    proxy.target = original.peer_port
    wait_until("the original is repaired", lambda: original.contents()[b"key"][0] == b"new")
