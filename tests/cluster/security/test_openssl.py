"""The library and the programs where OpenSSL is unusable, or is about to be shut down."""

from itertools import product

import pytest

from lib.cluster import BUILD, RAFTKVCTL, RAFTKVD, run
from lib.machines import add_user, form_cluster
from lib.small_disks import needs_mounts

USER = BUILD / "tests/lib/programs/library-user"
ETCD = BUILD / "src/etcd_command/raftkv-etcd"
TLS = "ssl_conf = ssl\n[ssl]\nsystem_default = tls\n[tls]\n"
WITHOUT_ALGORITHMS = {
    "fips": "alg_section = algorithms\n[algorithms]\ndefault_properties = fips=yes",
    "base provider": "providers = providers\n[providers]\nbase = base\n[base]\nactivate = 1",
    "random": "random = random\n[random]\nrandom = NO-SUCH-DRBG",
}
WITHOUT_HANDSHAKE = {"protocol": TLS + "Protocol = ALL,-TLSv1.3", "suites": TLS + "Ciphersuites ="}


@pytest.fixture
def node(secured):
    secured.start(1)
    return secured.cluster.nodes[0]


def configured(directory, text):
    (directory / "openssl.cnf").write_text(f"openssl_conf = start\n[start]\n{text}\n")
    return {"OPENSSL_CONF": str(directory / "openssl.cnf")}


def assert_blames_openssl(*command, variables):
    result = run(*command, variables=variables, input="")
    said = result.stdout + result.stderr
    assert result.returncode >= 0 and "OpenSSL" in said and "configuration" in said, (command, said)


def test_an_exit_handler_can_make_a_tls_connection(node, secured):
    address = node.client_address
    result = run(USER, address, "at-exit", address, variables={"RAFTKV_TLS": str(secured.user)})
    assert (result.returncode, [line.split()[0] for line in result.stdout.splitlines()]) == (0, ["ok", "ok"])


def test_loading_the_library_leaves_the_allocator_to_the_program():
    assert run(BUILD / "tests/lib/programs/own-allocator").returncode == 0


def test_whatever_needs_tls_names_an_unusable_configuration(node, secured, directory):
    for text in (WITHOUT_ALGORITHMS | WITHOUT_HANDSHAKE).values():
        variables = configured(directory, text) | {"RAFTKV_TLS": str(secured.user)}
        for command in (
            (USER, node.client_address, "get", "key"),
            (RAFTKVCTL, f"--endpoints={node.client_address}", "get", "key"),
            (RAFTKVD, "--check-config", f"--config={node.configuration}", node.name),
        ):
            assert_blames_openssl(*command, variables=variables)


@needs_mounts
def test_root_of_a_member_and_an_invited_user_get_that_message_too(network, directory):
    """Their commands also examine, renew or sign certificates before they connect."""
    [member] = form_cluster(network, 1)
    user = add_user(network, member, "alice")
    commands = (
        "get key",
        "status",
        "whoami",
        "lock job -- true",
        "watch key",
        "certificate renew",
        "leave --yes",
    )
    for machine, text, command in product((member, user), WITHOUT_ALGORITHMS.values(), commands):
        result = machine.ctl(*command.split(), **configured(directory, text))
        assert result.returncode > 0 and "OpenSSL" in result.stderr, (command, text, result.stderr)


@pytest.mark.parametrize("kind", WITHOUT_ALGORITHMS)
def test_without_tls_only_what_needs_an_algorithm_fails(kind, make_cluster, directory):
    node = make_cluster(1).nodes[0]
    variables = configured(directory, WITHOUT_ALGORITHMS[kind])
    ctl = (RAFTKVCTL, f"--endpoints={node.client_address}")
    assert run(*ctl, "put", "app/key", "value", variables=variables).returncode == 0
    for command in (
        (*ctl, "pull", "app/", directory / "pulled"),
        (*ctl, "pull", "--follow", "app/", directory / "pulled"),
        (*ctl, "rollout", "app/"),
        (RAFTKVCTL, "certificate", "show", directory / "openssl.cnf"),
        (RAFTKVD, "--bus=none", f"--config={node.configuration}", node.name),
        (ETCD, f"--data-dir={directory}/etcd", "--print-config"),
        (ETCD, "snapshot", "status", directory / "openssl.cnf"),
    ):
        assert_blames_openssl(*command, variables=variables)
