"""A directory that is pushed to a prefix of its own, and pulled into another."""

import os
import shutil
import socket
import uuid
from contextlib import contextmanager, suppress

from lib.cluster import RAFTKVCTL, assert_no_complaint, environment, run
from lib.ctl import over_tcp
from lib.processes import start_child
from lib.rights import refusal_of
from lib.small_disks import own_mounts
from lib.waiting import LIMIT, wait_until

LACKS_NAMESPACES = bool(refusal_of("unshare", "--mount"))


def write_tree(directory, files):
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    for name, contents in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_bytes(contents.encode(errors="surrogateescape"))
    return directory


def read_tree(directory):
    """Returns the contents of all files. It reads through one descriptor, so pull may exchange the directory
    meanwhile."""
    files, top = {}, os.open(directory, os.O_RDONLY)
    try:
        for place, _, names, fd in os.fwalk(dir_fd=top):
            for name in names:
                with open(os.open(name, os.O_RDONLY, dir_fd=fd), "rb") as file:
                    files[f"{place}/{name}"[2:]] = file.read().decode(errors="surrogateescape")
    finally:
        os.close(top)
    return files


def for_this_machine(words):
    """Lets a check run where pull gets no mount namespace, as in a container."""
    checks = any(str(word).startswith("--prepare=") for word in words)
    return ["--prepare-is-relative", *words] if checks and LACKS_NAMESPACES else list(words)


class Site:
    def __init__(self, cluster, directory):
        self.cluster, self.directory, self.ctl = cluster, directory, over_tcp(*cluster.nodes)
        self.prefix = f"{uuid.uuid4().hex[:8]}/"
        self.source, self.target, self.log = directory / "source", directory / "target", directory / "runs"
        self.log.touch()
        self.command = ["--", "sh", "-c", f"echo $RAFTKV_REVISION >> {self.log}"]

    def push(self, files, *words, **options):
        return self.ctl("push", write_tree(self.source, files), self.prefix, "--yes", *words, **options)

    def pull(self, *words, **options):
        return self.ctl("pull", self.prefix, self.target, *for_this_machine(words), **options)

    def move_to_user(self):
        """Moves the target into a directory of an ordinary user. Returns the command prefix that runs pull as
        that user."""
        self.target = self.directory / "home/target"
        os.chown(write_tree(self.target.parent, {}), 4000, 4000)
        return ["setpriv", "--reuid=4000", "--regid=4000", "--clear-groups"]

    def pull_through(self, wrapper, *words):
        with RAFTKVCTL.open("rb") as file:  # another user may be unable to reach the program by its path
            result = run(*wrapper, f"/proc/self/fd/{file.fileno()}", *self.ctl.where, "pull", self.prefix,
                         self.target, *words, pass_fds=[file.fileno()])  # fmt: skip
        assert result.returncode == 0, result.stderr
        return result

    def in_memory(self, script, **variables):
        """Mounts a new, small tmpfs on the target, and runs a shell script there. The script can call the
        functions `pull DIRECTORY` and `put NAME VALUE`."""
        start = f"""
            pull() {{ "$0" {self.ctl.where[0]} pull {self.prefix} "$1" > /dev/null; }}
            put() {{ "$0" {self.ctl.where[0]} put "{self.prefix}$1" "$2" > /dev/null; }}
            umask 022; cd {self.target} || exit
        """
        mounts = own_mounts(write_tree(self.target, {}), 1 << 20)
        return run(*mounts, "sh", "-c", start + script, RAFTKVCTL, variables=variables)

    def items(self):
        listed = self.ctl.json("list", self.prefix)["items"]
        return {item["key"].removeprefix(self.prefix): item for item in listed}

    def keys(self):
        return {name: item["value"] for name, item in self.items().items()}

    def files(self):
        return read_tree(self.target)

    def runs(self):
        return self.log.read_text().split()

    def wait_for(self, files):
        def arrived():
            with suppress(FileNotFoundError):
                return self.files() == files

        wait_until(f"the directory has {files}", arrived)

    @contextmanager
    def following(self, *words, **variables):
        follower = Follower(self, words, variables)
        try:
            yield follower
            if follower.process.returncode is None:
                follower.process.terminate()
                assert follower.process.wait(LIMIT) == 0
        finally:
            follower.kill()
            follower.socket.close()
            print(follower.said())
        assert_no_complaint(follower.said())


class Follower:
    """pull --follow, as systemd sees it."""

    def __init__(self, site, words, variables):
        address = uuid.uuid4().hex
        self.socket, self.state = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM), {}
        self.socket.bind(f"\0{address}")
        self.socket.setblocking(False)
        self.output = site.directory / "output"
        command = [RAFTKVCTL, *site.ctl.where, "pull", site.prefix, site.target, "--follow"]
        command += for_this_machine(words)
        variables = environment(**{"NOTIFY_SOCKET": f"@{address}", **variables})
        with self.output.open("w") as file:
            self.process = start_child(command, env=variables, stdout=file, stderr=file)

    def said(self):
        return self.output.read_text()

    def status(self):
        with suppress(BlockingIOError):
            while True:
                self.state.update(line.split("=", 1) for line in self.socket.recv(4096).decode().splitlines())
        return self.state.get("STATUS", "")

    def wait_for(self, text):
        wait_until(f"the status has {text!r}", lambda: text in self.status())
        return self.state["STATUS"]

    def kill(self):
        self.process.kill()
        self.process.wait(LIMIT)
