"""Long-running commands, and the commands that they start, keep working when the nodes in their endpoints are
replaced."""

from lib.cluster import BUILD, RAFTKVCTL, run
from lib.locks import Program
from lib.waiting import PATIENT, wait_until

LIBRARY_USER = BUILD / "tests/lib/programs/library-user"
REPORT = """
cat "$RAFTKV_MEMBERS_FILE"; [ -e replaced ] || exit 1
"$0" get key; "$1" "" get key
RAFTKV_ENDPOINTS=$RAFTKV_ENDPOINTS, "$0" get key 2> /dev/null; echo "own endpoints: $?"
"""


def test_children_and_archives_reach_a_member_that_has_joined_later(make_cluster, tmp_path):
    cluster = make_cluster(1, PATIENT)
    old, archive = cluster.nodes[0], tmp_path / "changes"

    def start(*words):
        return Program(tmp_path, words[0], RAFTKVCTL, f"--endpoints={old.client_address}", *words)

    def ctl(node, *words):
        result = run(RAFTKVCTL, f"--endpoints={node.client_address}", *words)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def bases():
        return set(archive.glob("[!.]*.base"))

    def all_know(node):
        ctl(old, "put", "key", "before")
        return node.client_address in watch.said() and node.client_address in lock.said()

    repeat, programs = f"until ({REPORT}); do sleep 0.2; done", [RAFTKVCTL, LIBRARY_USER]
    with (
        start("watch", "key", "--", "sh", "-c", f"({REPORT}); true", *programs) as watch,
        start("lock", "job", "--ttl=30", "--", "sh", "-c", repeat, *programs) as lock,
        start("archive", "--base-interval=1s", archive),
    ):
        wait_until("all are running", lambda: all_know(old) and bases())
        new = cluster.make_node()
        new.start()
        ctl(old, "member", "add", new.name, new.peer_address)
        earlier = bases()
        wait_until("all know the new member", lambda: all_know(new) and len(bases() - earlier) > 2)
        ctl(new, "member", "remove", old.name)
        old.kill()
        ctl(new, "put", "key", "after")
        earlier = bases()
        (tmp_path / "replaced").touch()
        ctl(new, "put", "key", "after")
        for program in (watch, lock):
            wait_until("its command has run", lambda: "own endpoints" in program.said())
            assert "\nafter\n" in program.said() and " after\nown endpoints: 1\n" in program.said()
        wait_until("it takes bases", lambda: ctl(new, "put", "other", "") and len(bases() - earlier) > 1)
