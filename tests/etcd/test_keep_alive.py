"""Clients that treat the streams of LeaseKeepAlive differently."""


def test_a_client_that_leaves_a_stream_open_for_each_renewal_is_not_blocked(make_cluster, connect):
    """jetcd 0.7.6 does so. A stream that is in regular use must outlast the abandoned ones."""
    client = connect(make_cluster(1, ("EtcdMaxStreams=20",)).leader())
    lease = dict(ID=client.call("LeaseGrant", TTL=600).ID)
    regular, abandoned = client.stream("LeaseKeepAlive", lease), []
    regular.receive()
    regular.send(**lease)
    regular.receive()
    for _ in range(100):
        abandoned.append(client.stream("LeaseKeepAlive", lease))
        assert abandoned[-1].receive().TTL == 600
    regular.send(**lease)
    assert regular.receive().TTL == 600
