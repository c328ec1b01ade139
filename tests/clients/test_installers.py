"""What kubespray, Autobase and Pigsty do with the cluster that they have configured."""

import json
import shutil

import pytest

from installers import INSTALLERS, files_in
from lib.etcd_command import RAFTKV_ETCD
from lib.real_etcd import ETCDUTL


def back_up_and_restore(cluster, programs):
    """Runs a backup and restore job that was written for etcd. With users, raftkv-etcd replaces etcdutl."""
    tool = RAFTKV_ETCD if cluster.login else ETCDUTL
    cluster.etcdctl("snapshot", "save", "snapshot.db", members=cluster.members[:1])
    status = programs.run(tool, "snapshot", "status", "snapshot.db", "--write-out=json")
    assert json.loads(status.splitlines()[-1])["totalKey"] >= 1
    cluster.etcdctl("put", "colour", "too late")
    for member in cluster.members:
        member.program.kill()
        shutil.rmtree(member.data)
    for member in cluster.members:
        programs.run(
            tool, "snapshot", "restore", "snapshot.db", "--name", member.name,
            "--initial-cluster", cluster.initial_cluster, "--initial-cluster-token", cluster.token,
            "--initial-advertise-peer-urls", member.peer_url, "--data-dir", member.data,
        )  # fmt: skip
        cluster.start(member)
    cluster.wait_until_healthy()


@pytest.mark.parametrize("installer", INSTALLERS)
def test_the_cluster_starts_with_tls_and_is_restored_from_a_backup(installer, programs):
    cluster = installer(programs)
    first = cluster.members[0]
    urls = {member.name: [member.url, member.peer_url] for member in cluster.members}
    assert cluster.member_urls() == urls
    cluster.etcdctl("put", "colour", "blue")
    first.program.kill()
    cluster.start(first)
    cluster.wait_until_healthy()

    # With --cluster, etcdctl lists the members without logging in, which etcd refuses too.
    scope = [] if cluster.login else ["--cluster"]
    for check in "status", "health":
        cluster.etcdctl("endpoint", *scope, check)

    # Naming a CA is enough to require certificates, on both ports.
    for url in first.url, first.peer_url:
        curl = ["curl", "-sS", "--cacert", files_in(first.etc)[0], f"{url}/health"]
        assert "certificate required" in programs.run(*curl, succeeds=False)

    back_up_and_restore(cluster, programs)
    assert cluster.member_urls() == urls
    assert cluster.etcdctl("get", "colour", "--print-value-only") == "blue\n"
