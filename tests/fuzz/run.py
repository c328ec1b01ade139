#!/usr/bin/python3
"""Runs one fuzz target: what once failed, the seeds, then a number of runs; meson calls it.

    run.py TARGET SEEDS NAME RUNS LONGEST [LIBFUZZER-OPTION...]

The same sources and a fixed number of RUNS make the same runs; -1 is no limit. An input that fails is kept, and named, in
$RAFTKV_FUZZ_FINDINGS or the current directory; once the defect is fixed it belongs into
tests/fuzz/regressions/NAME/. With $RAFTKV_FUZZ_CORPUS, NAME/ in that directory is read too and
gathers what finds new code (for long runs); without it nothing is kept.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

REGRESSIONS = Path(__file__).resolve().parent / "regressions"
LIMITS = ["-timeout=20", "-rss_limit_mb=0", "-malloc_limit_mb=64", "-print_final_stats=0"]
# ASan enforces this limit, because libFuzzer's thread for it allocates and frees memory as it starts. On a busy machine
# that can happen while a target measures its own allocations with fuzz_allocated().
RSS_LIMIT = "hard_rss_limit_mb=1024"
# By default, libFuzzer copies the operands of comparisons into its inputs. They include addresses and the names of temporary
# files, which differ between runs. It also rereads its corpus by the clock.
REPRODUCIBLE = ["-seed=1", "-use_cmp=0", "-use_memmem=0", "-reload=0"]


def main():
    target, seeds, name, runs, longest = sys.argv[1:6]
    findings = Path(os.environ.get("RAFTKV_FUZZ_FINDINGS", "."))
    options = [f"-artifact_prefix={findings}/{name}-", f"-max_len={longest}", *LIMITS]
    options += sys.argv[6:]
    os.environ["ASAN_OPTIONS"] = f"{RSS_LIMIT}:{os.environ.get('ASAN_OPTIONS', '')}"
    with tempfile.TemporaryDirectory(prefix="raftkv-fuzz-corpus-") as temporary:
        subprocess.run([seeds, temporary], check=True)
        dictionary = Path(temporary) / f"{name}.dict"
        if dictionary.exists():
            options.append(f"-dict={dictionary}")
        corpus = Path(temporary) / name
        known = sorted((REGRESSIONS / name).glob("*"))
        if known:
            subprocess.run([target, *options, *known], check=True)
        new = Path(temporary) / "new"
        if "RAFTKV_FUZZ_CORPUS" in os.environ:
            new = Path(os.environ["RAFTKV_FUZZ_CORPUS"]) / name
        new.mkdir(parents=True, exist_ok=True)
        # A list, because the order of a directory depends on the file system.
        inputs = Path(temporary) / "inputs"
        inputs.write_text(",".join(map(str, [*sorted(corpus.iterdir()), *known])))
        if int(runs) >= 0:
            options += REPRODUCIBLE
        subprocess.run([target, *options, f"-seed_inputs=@{inputs}", f"-runs={runs}", new], check=True)


if __name__ == "__main__":
    try:
        main()
    except subprocess.CalledProcessError as error:
        sys.exit(f"run.py: {Path(error.cmd[0]).name} ended with status {error.returncode}")
