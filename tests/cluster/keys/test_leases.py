"""Leases expire only if they are not renewed; writes of sessions take effect once."""

import threading
import time
from collections.abc import Callable, Sequence
from contextlib import closing
from typing import Any

import pytest

from lib.client import Client, Refused
from lib.cluster import RAFTKVCTL, Cluster, Node, run
from lib.fake_node import FakeNode
from lib.protocol import raftkv
from lib.waiting import wait_until
from lib.watching import Watch

TTL_MS = 3000
LONG_MS = 3600 * 1000


def grant(client: Client, ttl_ms: int = TTL_MS, timeout_ms: int = 0) -> int:
    return client.call("grant_lease", timeout_ms, ttl_ms=ttl_ms).lease


def put_in_session(client: Client, session: int, number: int, answered: int = 0, **put: Any) -> int:
    """Sends a write of a session. Returns its id."""
    client.last_id += 1
    request = raftkv.Request(
        id=client.last_id, timeout_ms=LONG_MS, session=session, number=number, answered=answered, put=put
    )
    client.send_frame(request.SerializeToString())
    return client.last_id


def answer_to(client: Client, request_id: int) -> Any:
    response = client.receive()
    assert response.id == request_id
    if response.HasField("error"):
        raise Refused(response.error)
    return response.put


class Owner:
    """Renews a lease through one node after another, until it is stopped or the lease has ended."""

    def __init__(self, nodes: Sequence[Node], lease: int) -> None:
        self.nodes = nodes
        self.lease = lease
        self.renewals = 0
        self.ended = False
        self.longest_gap = 0.0  # from before a renewal was sent until the next one was answered
        self.renewed_at = time.monotonic()
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._run)

    def __enter__(self) -> "Owner":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        self.thread.join()

    def _run(self) -> None:
        turn = 0
        while not self.stopping.wait(0.05) and not self.ended:
            turn += 1
            try:
                with self.nodes[turn % len(self.nodes)].client(limit=1) as client:
                    self._renew(client)
            except (Refused, OSError, EOFError):
                pass

    def _renew(self, client: Client) -> None:
        begun = time.monotonic()
        self.ended = bool(client.call("renew_leases", timeout_ms=900, leases=[self.lease]).ended)
        self.longest_gap = max(self.longest_gap, time.monotonic() - self.renewed_at)
        self.renewed_at = begun
        self.renewals += 1

    def go_on(self) -> None:
        """Waits for a renewal that starts after this call."""
        before = self.renewals
        wait_until("the lease is renewed", lambda: self.ended or self.renewals > before + 1)
        # The lease may have ended only if its owner renewed it too late, as can happen on a busy machine.
        assert not self.ended or self.longest_gap * 1000 >= TTL_MS, "it was renewed in time"


def put_with_a_short_lease(client: Client, *keys: bytes) -> int:
    """Puts the keys in one transaction with a new lease, and returns the lease. The TTL starts at 1 s, and
    doubles whenever the lease expires before the put."""
    ttl_ms = 1000
    while True:
        lease = grant(client, ttl_ms)
        puts = [raftkv.PutRequest(key=key, value=b"value", lease=lease) for key in keys]
        try:
            client.call("transaction", operations=[raftkv.TransactionOperation(put=put) for put in puts])
            return lease
        except Refused as error:
            assert error.code == "NOT_FOUND", error
            ttl_ms *= 2


def test_the_keys_of_a_lease_go_when_it_ends(cluster: Cluster) -> None:
    with cluster.followers()[0].client() as client:
        with Watch(cluster.nodes[0].client_port, ranges=[raftkv.KeyRange(prefix=b"of-")]) as watch:
            stays = client.put(b"of-3", b"value").revision
            lease = put_with_a_short_lease(client, b"of-1", b"of-2")
            while len(watch.events) < 5:
                watch.receive()
        assert [event.item.lease for event in watch.events[:3]] == [0, lease, lease]
        ended = watch.events[3:]
        assert [event.item.key for event in ended] == [b"of-1", b"of-2"]
        assert [event.ended_lease for event in ended] == [lease, lease]
        assert len({event.item.modify_revision for event in ended}) == 1
        assert [item.modify_revision for item in client.list(b"of-").items] == [stays]
        assert client.call("renew_leases", leases=[lease]).ended == [lease]


def test_leases_are_shown_and_revoked_through_every_node(cluster: Cluster) -> None:
    for node in cluster.nodes:
        with node.client() as client:
            lease = grant(client, LONG_MS)
            client.put(b"shown", b"value", lease=lease)
            assert client.call("get", key=b"shown").item.lease == lease
            (shown,) = client.call("leases", lease=lease).leases
            assert (shown.id, shown.ttl_ms, list(shown.keys)) == (lease, LONG_MS, [b"shown"])
            assert 0 < shown.remaining_ms <= shown.ttl_ms
            assert lease in [one.id for one in client.call("leases").leases]
            assert client.call("revoke_lease", lease=lease).deleted == 1
            assert not client.list(b"shown").items


def test_a_renewed_lease_outlives_its_leaders(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster()
    with cluster.nodes[0].client() as client:
        lease = grant(client)
        client.put(b"owned", b"value", lease=lease)
    with Owner(cluster.nodes, lease) as owner:
        owner.go_on()
        cluster.change("transfer_leadership")
        owner.go_on()
        killed = cluster.leader()
        killed.kill()
        owner.go_on()
        killed.start()

        paused = cluster.leader()
        other = next(node for node in cluster.nodes if node is not paused)
        paused.pause()

        def granted() -> int:
            with other.client() as client:
                return grant(client, timeout_ms=500)

        def ended() -> bool:
            with other.client() as client:
                try:
                    client.call("leases", lease=witness)
                except Refused as error:
                    return error.code == "NOT_FOUND"
            return False

        # The pause lasts until the next leader has expired a similar lease that is not renewed.
        witness = wait_until("another leader grants a lease", granted)
        wait_until("the lease that nobody renews has ended", ended)
        paused.resume()
        owner.go_on()
        with paused.client() as client:
            values = [item.value for item in client.list(b"owned").items]
        owner.go_on()  # if the owner renewed too late, it has noticed the expiry by now
        assert values == [b"value"] or owner.ended


@pytest.mark.parametrize("size", [1, 3])
def test_the_remaining_time_survives_new_leaders(make_cluster: Callable[..., Cluster], size: int) -> None:
    cluster = make_cluster(size)
    began = time.monotonic()
    with cluster.leader().client() as client:
        lease = grant(client, LONG_MS)

    def used_ms() -> int:
        with cluster.leader().client() as client:
            used = LONG_MS - client.call("leases", lease=lease).leases[0].remaining_ms
        assert used <= (time.monotonic() - began) * 1000 + 10, "the lease would expire early"
        return used

    wait_until("the lease has used a second", lambda: used_ms() > 1000)
    before = used_ms()
    if size > 1:
        cluster.change("transfer_leadership")
    else:
        cluster.nodes[0].stop()
        cluster.nodes[0].start()
    assert used_ms() >= before

    began = time.monotonic()
    with cluster.leader().client() as client:
        assert not client.call("renew_leases", leases=[lease]).ended
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    used_ms()


def test_a_put_succeeds_when_no_lease_is_available() -> None:
    with closing(FakeNode("no-leases")) as node:
        result = run(RAFTKVCTL, f"--endpoints={node.address}", "put", "key", "value")
    assert (result.returncode, result.stdout) == (0, "revision 1\n"), result.stderr
    assert [request.session for request in node.requests if request.HasField("put")] == [0]


def test_a_write_of_a_session_takes_effect_once_whoever_leads(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster()
    leader, follower = cluster.leader(), cluster.followers()[0]
    with follower.client() as client:
        session = grant(client, LONG_MS)
        write: dict[str, Any] = {"key": b"once", "value": b"1", "previous": True}
        first = answer_to(client, put_in_session(client, session, 1, **write))
        cluster.change("transfer_leadership", name=follower.name)
        again = answer_to(client, put_in_session(client, session, 1, **write))
        assert again == first

    # If the leader stops responding, the write goes to the next leader.
    leader, (follower, other) = cluster.leader(), cluster.followers()
    with follower.client() as client:
        leader.pause()
        sent = put_in_session(client, session, 2, 1, key=b"once", value=b"2")
        assert answer_to(client, sent).revision > first.revision
    leader.resume()
    with other.client() as client:
        (item,) = client.list(b"once").items
        assert (item.value, item.version) == (b"2", 2)
