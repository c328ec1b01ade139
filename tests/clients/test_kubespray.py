"""The steps of kubespray's playbooks for replacing a host and for a lost quorum, with the guide's changes."""

import json
import os
import shlex

import pytest
import yaml

from documents import blocks, section
from installers import Kubespray, Member
from lib.etcd_command import RAFTKV_ETCD, READY
from lib.real_etcd import ETCDUTL
from lib.waiting import LIMIT, wait_until

# What the play for a lost quorum does after it has saved the snapshot. $0 is the data directory.
PLAY = """
- name: Stop etcd
  command: "true"
- name: Delete the data
  command: rm -r "$0"
- name: Restore
  command: '{{ bin_dir }}/etcdctl snapshot restore "$@" --data-dir "$0"'
"""


class Inventory(Kubespray):
    """`members` is the inventory's group "etcd". A member's name follows from its position in that group."""

    state = "new"

    def configure(self, member):
        fast = {"ELECTION_TIMEOUT": 1000, "HEARTBEAT_INTERVAL": 100}
        return super().configure(member) | fast | {"INITIAL_CLUSTER_STATE": self.state}

    def reorder(self, members):
        self.members, self.state = members, "existing"
        for number, member in enumerate(members, 1):
            member.name = self.name_pattern.format(number)

    def stop(self, member):
        member.program.process.terminate()
        assert member.program.process.wait(LIMIT) == 0

    def restart_each(self):
        for member in self.members:
            self.stop(member)
            self.start(member)
            member.program.wait_for_output(READY)

    def remove(self, member):
        listed = json.loads(self.etcdctl("member", "list", "--write-out=json"))["members"]
        [number] = [entry["ID"] for entry in listed if entry["peerURLs"] == [member.peer_url]]
        self.reorder([other for other in self.members if other is not member])
        self.etcdctl("member", "remove", f"{number:x}")
        assert member.program.process.wait(LIMIT) == 0

    def add_host(self, name, number):
        """The play starts the service before it adds the member."""
        new = Member(self.programs.directory, name, number)
        self.sign(new)
        self.reorder([*self.members, new])
        self.start(new)
        new.program.wait_for_output("asks to join a cluster")
        for _ in range(2 * len(self.members)):
            self.etcdctl("put", "during", "the play")
        assert READY not in new.program.output() and self.page(new, "/health").startswith("curl: ")
        self.etcdctl("member", "add", new.name, f"--peer-urls={new.peer_url}")
        new.program.wait_for_output(READY)

    def assert_complete(self):
        urls = {member.name: [member.url, member.peer_url] for member in self.members}
        wait_until("the list has the names of the inventory", lambda: self.member_urls() == urls)
        self.etcdctl("endpoint", "--cluster", "health")
        for member in self.members:
            assert self.etcdctl("get", "colour", "--print-value-only", members=[member]) == "blue\n"


@pytest.fixture
def cluster(programs):
    cluster = Inventory(programs)
    cluster.etcdctl("put", "colour", "blue")
    return cluster


def test_the_first_host_is_replaced(cluster):
    first, *others = cluster.members
    cluster.reorder([*others, first])
    cluster.restart_each()
    cluster.assert_complete()

    cluster.remove(first)
    cluster.add_host("new", 1)  # it is named etcd3, although another member has joined under that name
    cluster.assert_complete()
    cluster.restart_each()
    cluster.assert_complete()


@pytest.mark.parametrize("has_user", [False, True])
def test_a_lost_quorum_is_recovered(cluster, programs, has_user):
    *lost, survivor = cluster.members
    cluster.assert_complete()
    if has_user:
        cluster.etcdctl("user", "add", "shop", "--no-password")
        cluster.etcdctl("get", "key", members=[survivor])  # waits until the survivor has the user
    for member in lost:
        member.program.kill()
    cluster.reorder([survivor])
    cluster.etcdctl("snapshot", "save", "snapshot.db")

    [edit] = blocks(section(*cluster.guide), "sh")
    play = programs.directory / shlex.split(edit)[-1]
    play.parent.mkdir(parents=True)
    play.write_text(PLAY)
    programs.run("sh", "-c", edit)

    def run_play(file, succeeds):
        flags = [
            file, "--name", survivor.name, "--initial-cluster", cluster.initial_cluster,
            "--initial-cluster-token", cluster.token, "--initial-advertise-peer-urls", survivor.peer_url,
        ]  # fmt: skip
        script = "\n".join(task["command"] for task in yaml.safe_load(play.read_text()))
        script = script.replace("{{ bin_dir }}/etcdctl", str(ETCDUTL)).replace("/tmp/snapshot.db", file)
        script = script.replace("/usr/bin/raftkv-etcd", str(RAFTKV_ETCD))
        programs.run("sh", "-ec", script, survivor.data, *flags, succeeds=succeeds)

    cluster.stop(survivor)
    (programs.directory / "damaged.db").write_bytes((programs.directory / "snapshot.db").read_bytes()[:-100])
    run_play("damaged.db", succeeds=False)
    assert (survivor.data / "raftkv/identity").exists()
    run_play("snapshot.db", succeeds=True)
    if os.getuid() == 0:
        programs.run("chown", "-R", "65534:65534", survivor.data)
    cluster.start(survivor)
    survivor.program.wait_for_output(READY)

    cluster.add_host("second", 1)
    cluster.add_host("third", 2)
    cluster.assert_complete()
