"""Control groups that limit the memory of a process, including the page cache that it fills."""

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

ROOT = Path("/sys/fs/cgroup")
LIMIT_FILES = ("memory.max", "memory.limit_in_bytes")  # of cgroup v2 and v1


class Unavailable(Exception):
    pass


def own_group() -> Path:
    lines = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    paths = {controllers: path.lstrip("/") for _, controllers, path in lines}
    return ROOT / "memory" / paths["memory"] if "memory" in paths else ROOT / paths.get("", "")


@contextmanager
def memory_limit(parent: Path) -> Iterator[Path]:
    """Creates a control group, and yields the file that sets its memory limit. All processes in the group
    must have ended when the with block ends."""
    try:
        group = Path(tempfile.mkdtemp(prefix="raftkv-bench-", dir=parent))
    except OSError as error:
        raise Unavailable(f"cannot create a control group in {parent}: {error.strerror}") from error
    try:
        files = [group / name for name in LIMIT_FILES if (group / name).exists()]
        if not files:
            raise Unavailable(f"{parent} does not pass the memory controller on to its children")
        yield files[0]
    finally:
        group.rmdir()


def launcher(limit: Path) -> list[str]:
    """Returns a prefix that runs a command in the control group to which the file `limit` belongs."""
    return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(limit.with_name("cgroup.procs"))]
