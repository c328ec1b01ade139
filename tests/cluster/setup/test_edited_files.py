"""Set-up commands understand a file by its meaning, however an editor or a tool has formatted it."""

import re

from lib.machines import add_user, form_cluster, refusal, set_up, write
from lib.small_disks import needs_mounts

pytestmark = needs_mounts

ALREADY_EXISTS = 13

SPELLINGS = {
    "spaces": lambda text: re.sub(r"(?m)^(\w+)=", r"\1 = ", text),
    "colons": lambda text: re.sub(r"(?m)^(\w+)=", r"\1: ", text),
    "indentation": lambda text: re.sub(r"(?m)^(?=\w)", "\t", text),
    "quotes": lambda text: re.sub(r'(?m)^(\w+)=([^"\n]*)$', r'\1="\2"', text),
    "remarks": lambda text: re.sub(r"(?m)^\w+=.*", r"\g<0> ; not 192.0.2.99:4711", text),
    "commas": lambda text: re.sub(r"(?m)=(\S+:4711) (\S+)$", r"=\2,\1", text),
    "Windows": lambda text: "\ufeff" + text.replace("\n", "\r\n"),
}
COMMENTS = {
    "none": lambda text: re.sub(r"(?m)^#.*\n", "", text),
    "of join": lambda text: text.replace("raftkvctl init", "raftkvctl join"),
    "of init": lambda text: text.replace("raftkvctl join", "raftkvctl init"),
}


def test_init_answers_the_same_for_every_spelling_of_a_nodes_file(network):
    first, second = form_cluster(network, 2)
    for machine, address, status in (first, "192.0.2.11", 0), (second, "192.0.2.12", ALREADY_EXISTS):
        file = machine.etc / f"{machine.name}.conf"
        original = file.read_text()
        for name, edit in (SPELLINGS | COMMENTS).items():
            file.write_text(edit(original))
            assert machine.ctl("init", f"--address={address}").returncode == status, name
            assert machine.ctl("init", "--port=5711").returncode == ALREADY_EXISTS, name

    write(first.etc / "conf.d/ports.conf", "[Node]", "ListenMetrics=http://:4713")
    first.ok("init", "--metrics-port=4713")
    write(first.etc / "conf.d/ports.conf", "[Node]", "ListenPeers=192.0.2.11:5712")
    assert "other settings" in refusal(first.ctl("init", "--address=192.0.2.11"), ALREADY_EXISTS)


def test_a_users_file_follows_the_members_and_is_removed_in_every_spelling(network):
    [first] = form_cluster(network, 1)
    user, second = add_user(network, first, "shop"), network.add()
    file = user.home / ".config/raftkv/client.conf"
    original = file.read_text()
    set_up(second, "join", first.ok("invite", second.name)["token"])
    for name, edit in SPELLINGS.items():
        file.write_text(edit(original))
        user.ok("certificate", "renew")
        [endpoints] = re.findall(r"(?m)^\s*Endpoints\W*(.*)", file.read_text())
        assert sorted(endpoints.split()) == ["192.0.2.11:4711", "192.0.2.13:4711"], name
    user.ok("leave", "--yes")
    assert not file.exists()
