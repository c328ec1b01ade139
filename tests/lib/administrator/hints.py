"""Every hint of the set-up commands that names a command or an option, and the method or test that obeys
it."""

import re
from dataclasses import dataclass

COMMAND = r'raftkvctl [a-z%-]|"(raftkvd|(system|journal|bus)ctl|init|join|leave|recover|revoke)\b'
OPTION = r"(?<![\w-])--[a-z]"

# Patterns of hints, by the method of Follower that follows them. A * stands for any text without a command or
# an option.
FOLLOWED = {
    "read_help": ['ee "raftkvctl help *"'],
    "show_status": ['"raftkvctl status" shows its cluster', 'ee "raftkvctl status"', 'in "raftkvctl status"'],
    "show_status_elsewhere": ['Run "raftkvctl status" on another member'],
    "list_names": ['See "raftkvctl * list"', 'Check it with "raftkvctl * list"'],
    "renew_own": ["keep this running: raftkvctl certificate renew --follow --directory=*$"],
    "stop_others": [
        "stop the other members and use --force", "Otherwise stop its nodes, and use --force",
        "Stop the other members first", "Otherwise stop * first",
    ],
    "remove_and_force": ['un "raftkvctl member remove *" on another node* use --force here'],
    "start_again": ["delete /etc/raftkv/*/unfinished and use --force"],
    "force": ["use --force", "add --force", "a backup, or --force", "Replace them with --force"],
    "repeat": ["Repeat the command to continue"],
    "repeat_there": ["Run this command there"],
    "finish_other_command": ["Repeat the one that is named in the first line"],
    "remove_this_member": [
        'still lists *, run "raftkvctl member remove *" on another node',
        'remove it first with "raftkvctl member remove *"', 'run "raftkvctl member remove NAME" first',
    ],
    "replace_machine": ['lost machine, use "raftkvctl member remove NAME" and "raftkvctl invite NAME"'],
    "return_to_cluster": ['run "raftkvctl member remove *" and "raftkvctl invite *" there, and join'],
    "recover_there": ['no majority, run "raftkvctl recover" there'],
    "join_there": [
        'run "raftkvctl invite *" there, and join',
        'run "raftkvctl invite *" there, and "raftkvctl join --force TOKEN" here',
    ],
    "get_new_token": ['a new one, which "raftkvctl invite" creates'],
    "add_node": ['To add a node, run "raftkvctl invite NAME"'],
    "use_token": ["For *: raftkvctl join *$"],
    "add_by_hand": ['The whole command is "raftkvctl member add NAME ADDRESS"'],
    "leave_there": ['Run "raftkvctl leave" there. If you cannot, * "raftkvctl certificate rotate"'],
    "leave_first": ['run "raftkvctl leave --force" first'],
    "restore": ['or "raftkvctl init --replace --restore=PATH" with a backup'],
    "omit_ca": ["Leave out --authority="],
    "name_own_ca": ["name it with --authority="],
    "complete_ca": ["Name a complete copy with --authority="],
    "name_current_ca": ["Name the current CA with --authority="],
    "replace_ca": ['run "raftkvctl certificate rotate --stolen"'],
    "finish_rotation": [
        'To finish that, run "raftkvctl certificate rotate"', '"raftkvctl certificate rotate", so that',
        'Run "raftkvctl certificate rotate" on its machine', 'Run "raftkvctl certificate rotate", and repeat',
    ],
    "confirm_keys": ['"raftkvctl -o json certificate show /etc/raftkv/NAME/tls.crt" on * machine'],
    "renew_users": ['Run "raftkvctl certificate renew" there'],
    "invite_users": ['need "raftkvctl invite --user=NAME", and "join --force" on their machines'],
}  # fmt: skip

# Patterns of hints, by the test that follows them. These hints need damage, clocks or files that the random
# administrator lacks.
TESTED = {
    "test_root_outlasts_the_revocation_of_admin": [
        'run "raftkvctl invite --user=admin | raftkvctl join --force -"',
    ],
    "test_a_rehearsal_leaves_the_backup_host_as_it_was": [
        "Reach it with --config=", 'To end the rehearsal, run "raftkvctl leave --name=* --force"',
        "Commands without --config= still go to the original",
    ],
    "test_a_real_restore_does_not_take_over_a_forgotten_rehearsal": [
        'End the rehearsal first, with "raftkvctl leave --name=* --force"',
    ],
    "test_deleting_the_copied_node_of_a_clone_does_not_remove_the_original": ["use only --force"],
    "test_nothing_done_on_a_clone_harms_the_original": [
        'On a clone, run only "raftkvctl leave --name=* --force"',
    ],
    "test_nothing_done_on_a_staging_copy_harms_the_original": [
        'need "raftkvctl invite --user=NAME", and "join --directory=DIR" with a new directory',
    ],
    "test_a_node_from_a_mistaken_init_is_deleted_as_advised": [
        'by mistake, delete it with "raftkvctl leave --name=* --force"',
    ],
    "test_an_applications_token_leaves_root_an_administrator": [
        "the application's directory with --directory=", 'undo that, run "raftkvctl leave --directory=*"',
    ],
    "test_a_restore_never_guesses_its_purpose": ["Give --replace *, --copy *, or --rehearse"],
    "test_replace_overrules_a_member_that_hangs": ["If they are gone, add --replace"],
    "test_the_list_of_a_restored_cluster_says_how_to_revoke_what_it_lacks": [
        '"raftkvctl certificate revoke user *" revokes those too',
    ],
    "test_a_member_rehearses_only_with_a_second_node": ["with another --name="],
    "test_what_is_salvaged_can_be_restored": [
        'run "raftkvd --salvage=FILE *" on its machine, *"raftkvctl init --replace --restore=FILE --force"',
    ],
    "test_a_node_that_has_lost_its_configuration_file_is_found": ['se "raftkvctl member remove *", *disable'],
    "test_only_what_init_or_join_has_created_for_this_cluster_is_deleted": [
        "use --directory=", "the administrator's with --directory=",
    ],
    "test_a_cluster_is_set_back_to_a_point_of_its_archive": ["the same archive with --until="],
    "test_root_on_the_members_replaces_an_expired_ca": ['Run "raftkvctl certificate rotate" on each of them'],
    "test_a_restore_keeps_earlier_revocations_and_names_the_access_that_returns": [
        'Afterwards, run "raftkvctl user remove *"', 'Afterwards, run "raftkvctl certificate revoke *"',
    ],
    "test_a_revoked_token_shows_that_it_was_used": [
        'run "raftkvctl certificate revoke *" on a member', '"raftkvctl invitation revoke *"',
    ],
    "test_a_revoked_user_loses_open_watches_and_cannot_return": ['"revoke node NAME" or "revoke user NAME"'],
}  # fmt: skip

OTHERS = [
    # Every set-up follows these.
    'start or restart "raftkvd *"', 'Run "raftkvctl join"',
    # add_by_hand completes this one.
    'start its node, and run "raftkvctl member add"',
    # raftkvd prints this one, for a recovery by hand.
    "start again with --replaces=",
    # These advise no command.
    "--force does not", "--force also deletes", "which --force sets aside", "Without --force, a copy",
    'has no CA from "raftkvctl init"', 'set up with "raftkvctl init" or "raftkvctl join"',
    "while raftkvctl is not used", "raftkvctl with this one", "--authority= takes a copy",
    "With --force, ",
    "--etcd-port= (", "--metrics-port= (", "--lifetime= (",
    # These commands only show more information about a node that does not run.
    'See "journalctl --unit=*"', '"busctl list" shows it', '"raftkvd --check-config *" shows them',
]  # fmt: skip


def compile_text(text):
    gap = r'(?:(?!--|raftkvctl )[^"])*?'
    return re.compile(re.escape(text).replace(r"\*", gap).replace(r"\$", "$"))


PATTERNS = [
    (kind, compile_text(text))
    for kind, texts in (FOLLOWED | TESTED | {None: OTHERS}).items()
    for text in texts
]


@dataclass
class Hint:
    kind: str
    text: str
    line: str

    @property
    def hazard(self):
        found = re.search(r"\[([a-z-]+)\]", self.line)
        return found and found[1]

    def commands(self, **placeholders):
        """The arguments of each command, as they were printed."""
        text = re.sub(r"\b[A-Z]+\b", lambda word: str(placeholders.get(word[0], word[0])), self.text)
        found = re.findall(r'"(?:raftkvctl )?([^"]+)"', text) or re.findall("raftkvctl (.*)", text)
        return [command.split() for command in found]


def parse(output, suspect=f"{COMMAND}|{OPTION}"):
    """Returns the hints in `output`, and the lines that mention a command outside any known hint."""
    hints, unknown = [], []
    for line in output.splitlines():
        rest = line
        for kind, pattern in PATTERNS:
            hints += [Hint(kind, text, line) for text in pattern.findall(rest) if kind]
            rest = pattern.sub("", rest)
        if re.search(suspect, rest):
            unknown.append(line)
    return hints, unknown
