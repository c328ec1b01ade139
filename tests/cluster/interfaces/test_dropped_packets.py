"""A path between real kernels that drops large packets without saying so."""

from contextlib import closing

from lib.cluster import assert_no_complaint, environment, run
from lib.machines import Network, form_cluster
from lib.processes import start_process
from lib.waiting import LIMIT, wait_until

DROP = """table ip path {
chain in { type filter hook input priority 0; tcp sport 4711 meta length > 1200 drop; }
}"""


def test_a_command_connects_although_the_path_drops_its_handshake(directory):
    with closing(Network(directory)) as network:
        writer, reader = form_cluster(network, 2, with_bus=False)
        writer.ip("link set eth0 gso_max_segs 1")
        writer.ok("put", "key", "value")
        rules = DROP.replace("tcp sport", "ip saddr 192.0.2.11 tcp sport")
        assert run(*reader.enter, "nft", "-f", "-", input=rules).returncode == 0
        assert "value" in reader.ok("--endpoints=192.0.2.11:4711", "--timeout=60", "get", "key")


def test_a_watch_gets_a_large_value_although_every_path_drops_large_packets(directory):
    with closing(Network(directory)) as network:
        writer, reader = form_cluster(network, 2, with_bus=False)
        # Otherwise the filter would see many segments as one packet.
        writer.ip("link set eth0 gso_max_segs 1")
        reader.ip("link set lo gso_max_segs 1")
        output = directory / "watch"
        command = [reader.raftkvctl, "--endpoints=192.0.2.11:4711", "watch", "key", "--from-revision=1"]
        watch = start_process(command, output, environment(**reader.variables), reader.enter)
        try:
            writer.ok("put", "key", "small")
            wait_until("the watch runs", lambda: "small" in output.read_text())
            assert run(*reader.enter, "nft", "-f", "-", input=DROP).returncode == 0
            writer.ok("put", "key", "x" * 20000 + "end")
            wait_until("the value has arrived", lambda: "xend" in output.read_text())
        finally:
            watch.terminate()
            watch.wait(LIMIT)
        assert_no_complaint(output.read_text())
