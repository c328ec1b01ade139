"""Builds and runs go-bench.go, with Debian's Go and Debian's sources of etcd's client."""

import json
import os
import subprocess
import sys
from functools import cache
from pathlib import Path

from sides import Result, Side

GOPATH = Path("/usr/share/gocode")


@cache
def program(build: Path, name: str = "go-bench") -> Path:
    files, built = sorted(Path(__file__).parent.glob(f"{name}*.go")), build / "bench" / name
    if built.exists() and all(built.stat().st_mtime > file.stat().st_mtime for file in files):
        return built
    for file in files:
        source = file.read_text()
        if not (GOPATH / "src/go.etcd.io/etcd/client/v3").exists():  # etcd 3.4, in Debian 12
            source = source.replace("etcd/client/v3", "etcd/clientv3")
        built.with_name(file.name).write_text(source)
    variables = {**os.environ, "GO111MODULE": "off", "GOPATH": str(GOPATH)}
    words = ["go", "build", "-ldflags=-s -w", "-o", name, *(file.name for file in files)]
    subprocess.run(words, cwd=built.parent, env=variables, check=True)
    return built


def command(side: Side, work: str, *more: str) -> list[str]:
    options = side.options
    return [
        str(options.go_bench or program(options.build)), f"--endpoints={','.join(side.etcd_endpoints)}",
        f"--certificates={side.user_certificates or ''}", f"--objects={options.objects}",
        f"--value-size={options.object_size}", *more, work,
    ]  # fmt: skip


def run(side: Side, work: str, *more: str) -> Result:
    ended = subprocess.run(command(side, work, *more), capture_output=True, text=True)
    side.check_alive()
    if ended.returncode != 0:
        sys.exit(f"compare: {work} has failed on {side.title}: {ended.stderr[-2000:]}")
    result: Result = json.loads(ended.stdout)
    return result
