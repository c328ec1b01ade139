"""The check of raftkv-pull@.service's settings. tests/system/test_pulled_files.py runs the real unit."""

import pytest

from lib.pulling import Site

USAGE = 2


@pytest.fixture
def start(cluster, directory):
    """Returns a function that runs pull with `text` as the unit's settings file, and returns pull's messages.
    Its `variables` are the environment that systemd would parse from `text`."""
    site, path = Site(cluster, directory), directory / "unit.conf"
    site.push({"a": "1"})

    def pull(text, status, *words, **variables):
        path.write_text(f"# The shop's sites\n{text}\n")
        variables = {"PREFIX": site.prefix, "DIRECTORY": str(site.target), **variables}
        said = site.pull(f"--unit-settings={path}", *words, variables=variables, status=status).stderr
        assert (site.target / "a").exists() == (status == 0)
        return said

    return pull


@pytest.mark.parametrize(
    ("text", "status", "message"),
    [
        ("Prepare=true", USAGE, "unknown key Prepare=; did you mean PREPARE=?"),
        ("PREPAER=true", USAGE, "unknown key PREPAER=; did you mean PREPARE=?"),
        ("one-at-a-time=yes", USAGE, "unknown key one-at-a-time=; did you mean ONE_AT_A_TIME=?"),
        ("RAFTKV_ENDPOINT=a", USAGE, "unknown key RAFTKV_ENDPOINT=; did you mean RAFTKV_ENDPOINTS=?"),
        ("export PREPARE=true", USAGE, "the line has no effect"),
        ("PREPARE: true", USAGE, "the line has no effect"),
        ("DIRECTORY=/srv/a  # shop", USAGE, "the comment would become part"),
        ("PREPARE='nginx -t' # check", USAGE, "the comment would become part"),
        ("PREPARE='true\nCOMMAND=true", USAGE, "the closing quote is missing"),
        ("CHECK=true", 0, "unknown key CHECK=, which only sets a variable"),
        ("PREFIX2=other/", 0, "unknown key PREFIX2=; did you mean"),
        (r"PREPARE=! grep 'a\|b' a", 0, "systemd removes this backslash"),
        (r"COMMAND='find' -exec true \;", 0, "systemd removes this backslash"),
        ("[Pull]", 0, "the line has no effect"),
        ("# old \\\nPREPARE=true", 0, "the comment ends with a backslash"),
    ],
)
def test_a_mistake_is_named_with_its_line(start, text, status, message):
    assert f"unit.conf:2: {message}" in start(text, status)


@pytest.mark.parametrize(
    ("key", "value"), [("TIMEOUT", "soon"), ("TIMEOUT", "9d"), ("ONE_AT_A_TIME", "maybe"), ("PREFIX", "")]
)
def test_a_wrong_value_is_refused(start, key, value):
    assert f"unit.conf:2: {key}= " in start(f"{key}={value}", USAGE, **{key: value})


def test_both_names_of_the_private_key_are_known(start):
    assert "unknown key" not in start("RAFTKV_KEY=/a\nRAFTKV_KEY_FILE=/a", 0)


def test_a_second_value_is_warned_of(start):
    assert "unit.conf:3: PREPARE= is set again" in start("PREPARE=a\nPREPARE=b", 0)


def test_all_of_systemds_syntax_is_accepted(start):
    lines = ["; comment", " PREFIX = a#b/\r", "DIRECTORY='/srv/a # b'", "UNIT=nginx", 'PREPARE="a \\"\nb=c"',
             "COMMAND=reload $UNIT ; \\", "  true # it's for the shell"]  # fmt: skip
    assert start("\n".join(lines), 0) == ""


def test_the_timeout_is_applied(start):
    assert "within 2 s" in start("TIMEOUT=2s", 1, "--prepare=sleep 1000", TIMEOUT="2s")
