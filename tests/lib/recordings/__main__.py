"""Records what a release stores, as root:

    PYTHONPATH=tests /usr/bin/python3 -m lib.recordings COMMIT [KIND...]

Without a kind, it makes the recordings that each new release needs."""

import sys

from lib.cluster import make_directory
from lib.recordings import FOR_EACH_RELEASE, Recording, machines, migration, nodes
from lib.releases import build_any_release

RECORDERS = nodes.RECORDERS | machines.RECORDERS | migration.RECORDERS

release, *kinds = sys.argv[1:]
for kind in kinds or FOR_EACH_RELEASE:
    with Recording(kind, release) as recording:
        directory = make_directory()
        recording.save(directory, **RECORDERS[kind](recording, build_any_release(release) / "src", directory))
