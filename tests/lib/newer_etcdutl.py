"""An etcdutl that has --bump-revision. Debian 12 has none, so scripts/test unpacks that of Debian 13 into the
cache while it still has a network."""

import os
import subprocess
import tempfile
from pathlib import Path

from lib.cache import CACHE

UNPACK = Path(__file__).resolve().parents[2] / "scripts/debian-unpack"
CACHED = CACHE / "etcdutl-trixie"


def find_etcdutl():
    """Returns its path, or None."""
    beside_etcd = Path(os.environ.get("RAFTKV_ETCD", "/usr/bin/etcd")).with_name("etcdutl")
    return next((path for path in (beside_etcd, CACHED) if path.exists()), None)


def fetch():
    """Fills the cache if that is needed and possible."""
    if find_etcdutl():
        return
    try:
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as work:
            subprocess.run([UNPACK, "trixie", "etcd-server", work], check=True)
            Path(work, "usr/bin/etcdutl").rename(CACHED)
    except (OSError, subprocess.CalledProcessError) as error:
        print(f"etcd: cannot fetch etcdutl, so the test of --bump-revision is skipped: {error}", flush=True)
