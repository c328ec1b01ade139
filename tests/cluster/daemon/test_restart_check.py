"""raftkvd --check-restart predicts what a restart of the running node then does."""

import os
import shutil
import socket

import pytest

from lib.cluster import RAFTKVD, free_port, run

CONFIGURATION_ERROR = 78


def check_restart(node):
    return run(*node.command(), "--check-restart", variables={"MAINPID": str(node.process.pid)})


def configure(node, *settings):
    """Adds a drop-in, which may also replace the node's own settings."""
    drop_in = node.configuration.with_suffix(".conf.d") / "new.conf"
    drop_in.parent.mkdir(exist_ok=True)
    drop_in.write_text("\n".join(["[Node]", *settings, ""]))


@pytest.fixture
def node(make_node):
    node = make_node(bootstrap=True)
    node.start()
    return node


def test_an_unusable_address_is_refused_although_the_configuration_is_valid(node):
    wildcard = f"ListenClients=0.0.0.0:{node.client_port}\nAdvertiseClients={node.client_address}"
    too_long = "x" * 64  # for a DNS label, so no name server is asked
    with socket.create_server(("127.0.0.2", node.client_port)):
        for setting, reason in [
            ("ListenMetrics=192.0.2.1:4713", "Cannot assign requested address"),
            (f"ListenMetrics=127.0.0.2:{node.client_port}", "Address already in use"),
            (f"ListenMetrics=localhost:{node.peer_port}", "ListenPeers= has the same port"),
            (wildcard, "Address already in use"),
            (f"ListenMetrics={too_long}.invalid:4713", f"Cannot listen on {too_long}"),
        ]:
            configure(node, setting, "[TLS]", "AllowPlain=yes")
            result = check_restart(node)
            assert result.returncode == CONFIGURATION_ERROR and reason in result.stderr, setting
            assert run(*node.command(), "--check-config").returncode == 0, setting


def test_the_ports_of_the_running_node_count_as_free(node):
    metrics = f"ListenMetrics=localhost:{free_port()}"
    wildcard = "[::]" if os.path.exists("/proc/net/tcp6") else "0.0.0.0"
    for settings in [
        [],
        [f"ListenClients={node.peer_address}", f"ListenPeers={node.client_address}"],
        [f"ListenClients={wildcard}:{node.client_port}", f"AdvertiseClients={node.client_address}", metrics],
    ]:
        configure(node, *settings, "[TLS]", "AllowPlain=yes")
        result = check_restart(node)
        assert result.returncode == 0, result.stderr
    node.stop()
    node.start()
    assert check_restart(node).returncode == 0


def test_only_the_data_directory_of_the_running_node_passes(node, tmp_path):
    (tmp_path / "empty").mkdir()
    (tmp_path / "link").symlink_to(node.data)
    node.stop()
    shutil.copytree(node.data, tmp_path / "copy")
    node.start()
    for name in "missing", "empty", "copy":
        configure(node, f"DataDirectory={tmp_path / name}")
        result = check_restart(node)
        assert result.returncode == CONFIGURATION_ERROR and "is not the data directory" in result.stderr
    assert not (tmp_path / "missing").exists() and not any((tmp_path / "empty").iterdir())
    configure(node, f"DataDirectory={tmp_path / 'link'}")
    assert check_restart(node).returncode == 0


@pytest.mark.parametrize("pid", ["", "0", "-1", "1x", "99999999999"])
def test_the_check_needs_a_process_id(pid):
    result = run(RAFTKVD, "--check-restart", "nodeA", variables={"MAINPID": pid})
    assert result.returncode == 2 and "$MAINPID" in result.stderr


@pytest.mark.parametrize("option", ["--ch", "--check", "--check-"])
def test_released_abbreviations_still_mean_check_config(node, option):
    result = run(*node.command(), option)
    assert result.returncode == 0 and f"{option} is read as --check-config" in result.stderr
