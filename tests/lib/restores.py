"""Helpers for tests that restore or recover a cluster on machines without systemd."""

import json
import re


def cluster_of(machine):
    identity = (machine.data / machine.name / "identity").read_text()
    return int(re.search(r"^cluster=(\d+)", identity, re.M)[1])


def replaced_by(data):
    found = re.search("^replaces=(.*)", (data / "identity").read_text(), re.M)
    return {int(each, 16) for each in found[1].split(",")} if found else set()


def finish(machine, *words):
    machine.ok(*words)
    machine.launch(machine.name)
    result = machine.ctl(*words)
    assert result.returncode == 0 and json.loads(result.stdout)["finished"], result.stderr
    return result.stderr
