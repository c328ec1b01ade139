"""The rows of bench/compare that count the CPU time of requests on new connections with mutual TLS."""

import subprocess
from argparse import Namespace
from contextlib import ExitStack
from typing import NamedTuple

import go_bench
from contenders import Columns, Contender, of_kinds
from measuring import median, print_head, print_row, record
from objects import profiled
from sides import WITH_TLS, BenchSide, EtcdWithTls, RaftkvWithTls, Result, Side


class WithRsa(BenchSide):
    """A side with RSA keys from openssl, because raftkvctl creates only ECDSA keys."""

    def make_certificate(self, directory: str, name: str, *more: str) -> None:
        place = self.directory / directory
        place.mkdir()
        command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", f"/CN={name}"]
        command += ["-keyout", "tls.key", "-out", "tls.crt", *more]
        subprocess.run(command, cwd=place, check=True, capture_output=True)
        (place / "ca.crt").write_bytes((self.directory / "authority/tls.crt").read_bytes())

    def make_certificates(self) -> None:
        signed = ["-CA", "../authority/tls.crt", "-CAkey", "../authority/tls.key"]
        signed += ["-addext", "basicConstraints=CA:FALSE", "-addext"]
        of_node = ["extendedKeyUsage=serverAuth,clientAuth", "-addext", "subjectAltName=IP:127.0.0.1"]
        self.make_certificate("authority", "CA")
        self.make_certificate("user", "bench", *signed, "extendedKeyUsage=clientAuth")
        for i in range(self.nodes):
            self.make_certificate(f"n{i}", f"n{i}", *signed, *of_node)


class EtcdWithRsa(WithRsa, EtcdWithTls):
    pass


class RaftkvWithRsa(WithRsa, RaftkvWithTls):
    pass


class BaselineWithRsa(RaftkvWithRsa):
    baseline = True


class Row(NamedTuple):
    title: str
    kinds: dict[str, type[Side]]
    work: str = "connections"  # of go-bench.go


WITH_RSA: dict[str, type[Side]] = {"etcd": EtcdWithRsa, "raftkv": RaftkvWithRsa, "baseline": BaselineWithRsa}
ALL = {
    "connections": Row("ECDSA P-256", WITH_TLS),
    "json-connections": Row("ECDSA P-256, as JSON", WITH_TLS, "json"),
    "rsa-connections": Row("RSA 2048", WITH_RSA),
}


def measure(side: Side, work: str) -> Result:
    before = sum(side.cpu_seconds())
    result = go_bench.run(side, work)
    return result | {"cpu_seconds": side.wait_until_idle() - before}


def compare(row: str, chosen: list[Contender], options: Namespace) -> None:
    title, kinds, work = ALL[row]
    without_keys = Namespace(**vars(options) | {"keys": 0})
    with ExitStack() as running:
        sides = [running.enter_context(contender.side(without_keys, kinds)) for contender in chosen]
        for side in sides:
            side.wait_until_idle()
        with profiled(sides[-1], row):
            turns = [[measure(side, work) for side in sides] for _ in range(options.rounds)]
    times = [
        median(list(results), lambda result: 1000 * result["cpu_seconds"] / result["items"])
        for results in zip(*turns)
    ]
    figures = dict(zip((side.title for side in sides), times))
    record(options, row=title, figures=figures)
    print_row(title, *Columns(chosen).cells(title, figures))


def run(options: Namespace) -> None:
    rows = [row for row in ALL if row in options.operations]
    chosen = of_kinds(options, WITH_TLS)
    if not rows or not chosen:
        return
    print_head("a get on a new connection with mutual TLS", *Columns(chosen).headings("CPU ms: "))
    for row in rows:
        compare(row, chosen, options)
