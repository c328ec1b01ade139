"""No error repeats a value or a secret, wherever it was put by mistake."""

import re

import pytest

from lib.cluster import RAFTKVCTL, run

BODY = "c0ffee5ec2e7"
CONTENTS = {
    "pem": f"-----BEGIN PRIVATE KEY-----\n{BODY}\n{BODY}==\n-----END PRIVATE KEY-----",
    "json": f'{{"password":"{BODY}"}}',
    "token": "raftkv-token-" + BODY.ljust(64, "0"),
    "invitation": "raftkv_invite_" + BODY * 12,
}
# Each @ is replaced by the secret.
PLACES = [
    "@", "help @", "lease @", "put k v @", "put k --file=@", "put k --file @", "txn --file=@", "import -- @",
    "check -- @", "await -- @", "compact -- @", "lease show -- @", "member remove -- @", "role set r -- @",
    "user remove -- @", "user password alice --file=@", "certificate show -- @", "lock l -- @",
    "get k --cacert=@ --cert=@ --key=@", "health -o json --cacert=@", "get k --user=alice --password-file=@",
    "get k --config=@", "get k --endpoints=@", "get k --bus=@ --node=@", "get k --revision=@",
]  # fmt: skip


@pytest.fixture
def refuses(cluster, tmp_path):
    def check(line, secret, input="", **variables):
        words = [word.replace("@", secret) for word in line.split()]
        variables["RAFTKV_ENDPOINTS"] = cluster.nodes[0].client_address
        result = run(RAFTKVCTL, *words, input=input, variables=variables, cwd=tmp_path)
        assert result.returncode != 0 and BODY not in result.stdout + result.stderr, line
        return result.stderr

    return check


@pytest.mark.parametrize("secret", CONTENTS.values(), ids=CONTENTS)
def test_contents_in_place_of_a_name_are_not_repeated(refuses, secret):
    for line in PLACES:
        refuses(line, secret)
    for variable in ("RAFTKV_TLS", "RAFTKV_CACERT", "RAFTKV_CONFIG"):
        refuses("get k", "", **{"RAFTKV_TLS": "", variable: secret})


@pytest.mark.parametrize("value", [CONTENTS["pem"], f"---\n{BODY}", f"-- {BODY}", f"--{BODY}", f"-{BODY}"])
def test_a_value_that_starts_with_a_dash_is_not_repeated(refuses, value):
    assert re.search('Argument 3 .* Put "--" before', refuses("put k @", value))


def test_a_value_that_an_option_has_swallowed_is_not_repeated(refuses):
    """The option takes the value as its argument, as when the variable in "--lease $LEASE" is empty."""
    for option in ("--lease", "--if-revision", "--timeout", "-o", "--endpoints", "--user=a --password-file"):
        refuses(f"put k {option} @", BODY)


def test_the_input_is_not_repeated(refuses, tmp_path):
    lines = ["put k first\n@", "put k --@", "put k --lease=@", "put k two @", "if k version = @", '{"@": 1}']
    for text in [*(text.replace("@", BODY) for text in lines), *CONTENTS.values()]:
        (tmp_path / "file").write_text(text)
        for line in ("txn", "import -", "check file", "get missing --config=file", "get k --cacert=file"):
            refuses(line, "", input=text)
