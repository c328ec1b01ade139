"""Rules of raftkv.proto and docs/reference/protocol.md that a new client can easily get wrong."""

import socket

import pytest

from lib.protocol import raftkv


def test_the_error_of_a_request_with_id_0_looks_like_that_of_the_connection(cluster):
    with cluster.nodes[0].client() as client:
        client.send_frame(raftkv.Request(get=raftkv.GetRequest(key=b"missing")).SerializeToString())
        response = client.receive()
        assert (response.id, response.error.code) == (0, raftkv.ERROR_CODE_NOT_FOUND)


def test_a_half_close_loses_the_outstanding_response(cluster):
    with cluster.nodes[0].client() as client:
        client.send("get", key=b"k", min_revision=client.put(b"k", b"").revision + 1000)
        client.socket.shutdown(socket.SHUT_WR)
        with pytest.raises(EOFError):
            client.receive()


def test_a_get_overtakes_an_earlier_put_of_its_connection(cluster):
    """The put cannot be committed while the followers are paused."""
    leader, followers = cluster.leader(), cluster.followers()
    with leader.client() as client:
        client.put(b"order", b"old")
        try:
            for follower in followers:
                follower.pause()
            put = client.send("put", key=b"order", value=b"new")
            assert client.get(b"order", stale=True) == b"old"
        finally:
            for follower in followers:
                follower.resume()
        assert client.receive().id == put


def test_a_refused_watch_has_no_revision_to_resume_at(cluster):
    with cluster.nodes[0].client() as client:
        revision = client.put(b"k", b"").revision
        client.send("watch", keys=[b"k", b"k"], from_revision=revision)
        error = client.receive().error
        assert (error.code, error.resume_revision) == (raftkv.ERROR_CODE_INVALID_ARGUMENT, 0)


def test_a_status_request_is_answered_beside_an_idle_watch(cluster):
    with cluster.leader().client() as client:
        client.call("watch", keys=[b"idle"])
        request = client.send("status")
        while (response := client.receive()).id != request:
            pass
        assert response.HasField("status")
