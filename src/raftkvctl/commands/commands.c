#include "raftkvctl/commands/commands.h"

#include <limits.h>

#include "raftkvctl/backup/backup.h"
#include "raftkvctl/bulk/bulk.h"
#include "raftkvctl/certificates/certificate.h"
#include "raftkvctl/core/help.h"
#include "raftkvctl/core/option_rules.h"
#include "raftkvctl/edit/edit.h"
#include "raftkvctl/lock/lock.h"
#include "raftkvctl/proxy/proxy.h"
#include "raftkvctl/pull/pull.h"
#include "raftkvctl/rollout/rollout.h"
#include "raftkvctl/rotation/rotation.h"
#include "raftkvctl/setup/setup.h"
#include "raftkvctl/singleton/singleton.h"

#define OPTIONS_OF_LIST                                                                        \
    OPTION_FROM, OPTION_TO, OPTION_REVERSE, OPTION_LIMIT, OPTION_KEYS_ONLY, OPTION_COUNT_KEYS, \
        OPTION_STALE, OPTION_MIN_REVISION, OPTION_REVISION, OPTION_CONSISTENT, OPTION_FULL,    \
        OPTION_MATCH, OPTION_EXCLUDE, OPTION_LIST_DEPTH
#define OPTIONS_OF_NEW_NODE OPTION_ADDRESS, OPTION_PORT, OPTION_ETCD_PORT, OPTION_METRICS_PORT
#define OPTIONS_LOGIN OPTION_USER, OPTION_PASSWORD_FILE
#define OPTIONS_TLS OPTION_CACERT, OPTION_CERT, OPTION_KEY
#define OPTIONS_OF_SETTINGS \
    OPTION_ENDPOINTS, OPTION_BUS, OPTION_NODE, OPTION_CONFIG, OPTIONS_LOGIN, OPTIONS_TLS
#define OPTIONS_CONNECTION OPTION_CLUSTER, OPTIONS_OF_SETTINGS

#define HOLDS_LOCK (COMMAND_ANY_MEMBER | COMMAND_KEEPS_RUNNING | COMMAND_NEEDS_TCP)
#define ON_TLS_FILES .flags = COMMAND_LOCAL | COMMAND_TLS_FILES, .refused = OPTIONS(OPTIONS_TLS)

#define PERMISSIONS                                                                              \
    "read:PREFIX, write:PREFIX and read-write:PREFIX apply to the keys that start with PREFIX, " \
    "or to all keys if it is empty; there are no wildcards. inspect allows reading everything, " \
    "including backups and the lists of users and roles. administer allows everything."

static int run_help(struct invocation *invocation, const struct arguments *arguments) {
    (void)invocation;
    return help_print_topic(stdout, commands, arguments->positional) < 0 ? EXIT_STATUS_USAGE : 0;
}

const struct command commands[] = {
    {"init", "", "Create a cluster on this machine",
     "Sets up the first node of a cluster, with TLS and access control. Creates a CA, certificates "
     "for the node and for you as the user admin, and /etc/raftkv/NAME.conf, and enables the "
     "node's unit and a daily backup. Run it as root. It can be repeated after an interruption. It "
     "needs --force if another cluster still counts this machine as a member.\n\n"
     "The name and address default to this machine's. Others connect to the first --address.\n\n"
     "With --restore, the cluster starts with the data of a backup or an archive; - is standard "
     "input. With the saved CA in --authority, applications keep their certificates. --force sets "
     "existing data aside. A restore needs one of --replace, --copy and --rehearse, unless the "
     "data comes from etcd. It always turns access control on.",
     OPTIONS(OPTIONS_OF_NEW_NODE, OPTION_NODE_NAME, OPTION_LIFETIME, OPTION_DIRECTORY,
             OPTION_RESTORE, OPTION_RESTORE_UNTIL, OPTION_SAVED_AUTHORITY, OPTION_RESTORE_MINIMUM,
             OPTION_CONTINUE_REVISIONS, OPTION_REPLACE, OPTION_COPY, OPTION_REHEARSE, OPTION_FORCE),
     0, 0, run_init, GROUP_SETUP,
     .examples = "raftkvctl init\n"
                 "raftkvctl init --replace --restore=/srv/raftkv.backup --authority=/srv/authority\n"
                 "raftkvctl init --name=db-1 --address=db-1.example --etcd-port=2379",
     .flags = COMMAND_LOCAL, .refused = OPTIONS(OPTIONS_CONNECTION)},
    {"invite", "[NAME]", "Print a token for a new node or user",
     "Invites the node NAME, or with --user a person or an application, and prints a token for "
     "\"raftkvctl join\". The token works once; keep it secret until then. A user is created if "
     "necessary, and gets the roles when the token is used. To log in with a password, put --user "
     "before the command.",
     OPTIONS(OPTION_INVITEE, OPTION_ROLE, OPTION_TTL), 0, 1, run_invite, GROUP_SETUP,
     .examples = "raftkvctl invite db-2\n"
                 "raftkvctl invite db-3 --ttl=10min | ssh db-3 raftkvctl join -\n"
                 "raftkvctl invite --user=shop --role=app"},
    {"join", "[TOKEN]", "Join a cluster with a token",
     "Asks for a token from \"raftkvctl invite\", or reads it from standard input. A TOKEN as an "
     "argument may stay in the shell's history. The command can be repeated after an "
     "interruption.\n\n"
     "For a node, run it as root. It gets a certificate and a copy of the CA, writes "
     "/etc/raftkv/NAME.conf, enables the unit and a daily backup, and waits until the node is a "
     "voter. "
     "Data from before a removal, recovery or restore is set aside. That needs --force if the "
     "node's old cluster still works, or is unrelated.\n\n"
     "For a user, it writes a key, a certificate and client.conf to ~/.config/raftkv or "
     "--directory. With --cluster=NAME, they go to ~/.config/raftkv/clusters/NAME, beside those of "
     "other clusters, and other commands select that cluster with the same option.",
     OPTIONS(OPTIONS_OF_NEW_NODE, OPTION_FILE, OPTION_DIRECTORY, OPTION_FORCE), 0, 1, run_join,
     GROUP_SETUP,
     .examples = "raftkvctl join  # then paste the token\n"
                 "raftkvctl join --file=db-2.token --address=192.0.2.12 --etcd-port=2379\n"
                 "raftkvctl join --file=shop.token --directory=/etc/shop/raftkv\n"
                 "raftkvctl join --cluster=staging",
     .flags = COMMAND_LOCAL | COMMAND_NAMES_CLUSTER, .refused = OPTIONS(OPTIONS_OF_SETTINGS)},
    {"leave", "", "Undo init or join on this machine",
     "Asks for confirmation, removes this machine's node from its cluster, and disables its units. "
     "It then deletes the node's data, daily backups, configuration and key, the copy of the CA, "
     "and your certificate for that cluster. Run it as root, also after \"member remove\". The "
     "last member, or one that cannot reach its cluster, needs --force.\n\n"
     "Without a node, or with only --directory or --cluster, it deletes a user's key and "
     "certificate.",
     OPTIONS(OPTION_NODE_NAME, OPTION_DIRECTORY, OPTION_YES, OPTION_FORCE), 0, 0, run_leave,
     GROUP_SETUP,
     .examples = "raftkvctl leave\n"
                 "raftkvctl leave --directory=/etc/shop/raftkv --yes",
     .flags = COMMAND_LOCAL | COMMAND_OWN_FILES,
     .refused = OPTIONS(OPTIONS_OF_SETTINGS, OPTION_TIMEOUT)},
    {"recover", "", "Go on after the loss of a majority",
     "Makes this machine's node the only member of a new cluster, and prints a join command for "
     "each other member. Run it as root on a survivor, and only if a majority of the voters is "
     "permanently lost: writes that have not reached this node are lost too. The lost machines "
     "must stay off.\n\n"
     "It asks for confirmation, keeps a copy of the old data, and can be repeated after an "
     "interruption. It refuses while there is a leader. Without --force, it also refuses if "
     "another survivor has newer data. See guide/recovery.md#lost-majority.",
     OPTIONS(OPTION_NODE_NAME, OPTION_DIRECTORY, OPTION_YES, OPTION_FORCE), 0, 0, run_recover,
     GROUP_BACKUP,
     .examples = "raftkvctl recover\n"
                 "raftkvctl recover --yes --output=json",
     .flags = COMMAND_LOCAL | COMMAND_OWN_CLUSTER, .refused = OPTIONS(OPTIONS_CONNECTION)},
    {"invitation", "ACTION [ID|NAME]", "List or revoke invitations",
     "Manages the invitations that \"raftkvctl invite\" has created.",
     .group = GROUP_SETUP},
    {"invitation list", "", "List the invitations",
     "Lists the invitations, with their IDs and states. Tokens are not shown.",
     NULL, 0, 0, run_invitation_list, GROUP_SETUP, .examples = "raftkvctl invitation list",
     .flags = COMMAND_PAGED},
    {"invitation revoke", "ID|NAME", "Make a token invalid",
     "Revokes the invitation ID, or all invitations of the node or user NAME. This does not "
     "affect a certificate that was issued for the token. The exit status is then 7; "
     "see \"certificate revoke\".",
     NULL, 1, 1, run_invitation_revoke, GROUP_SETUP,
     .examples = "raftkvctl invitation revoke db-2"},
    {"put", "KEY VALUE", "Set a key",
     "Sets the key, and returns once a majority of the voters has the write on disk. If VALUE is "
     "\"-\", the value is read from standard input. Put \"--\" before an argument that starts with "
     "\"-\". If an --if condition is false, nothing is written and the command fails with "
     "CompareFailed.",
     OPTIONS(OPTION_FILE, OPTION_IF_ABSENT, OPTION_IF_REVISION, OPTION_IF_VALUE, OPTION_PREVIOUS,
             OPTION_LEASE, OPTION_KEY_TTL),
     1, 2, run_put, GROUP_KEYS,
     .examples = "raftkvctl put app/colour blue\n"
                 "raftkvctl put app/owner alice --if-absent\n"
                 "raftkvctl put app/host --file=/etc/hostname",
     .flags = COMMAND_ANY_MEMBER | COMMAND_TAKES_VALUE},
    {"get", "[KEY]", "Print the value of a key",
     "Prints the value, followed by a newline. On a terminal, a value that is not text is escaped. "
     "With --prefix instead of KEY, get works like list and accepts the same options.",
     OPTIONS(OPTION_RAW, OPTION_PREFIX, OPTIONS_OF_LIST), 0, 1, run_get, GROUP_KEYS,
     .examples = "raftkvctl get app/colour\n"
                 "raftkvctl get app/colour --output=json  # with its revisions and version\n"
                 "raftkvctl get app/host --raw > host.txt",
     .flags = COMMAND_ANY_MEMBER | COMMAND_PAGED},
    {"edit", "KEY", "Change a value in your editor",
     "Opens the value in $VISUAL or $EDITOR, and writes it back with the key's lease and mode. "
     "Nothing is written if the text is unchanged or the editor fails. A final newline that the "
     "editor adds is removed, and a value that is not text is shown with escapes.\n\n"
     "It asks before it writes an empty value, or replaces JSON with something else. If somebody "
     "else has written the key meanwhile, it shows that change, and merges it with yours for you "
     "to check. Text that is not written stays in a private file, which the command names.",
     NULL, 1, 1, run_edit, GROUP_KEYS,
     .examples = "raftkvctl edit app/colour\n"
                 "VISUAL='sed -i s/blue/green/' raftkvctl edit app/colour",
     .flags = COMMAND_ANY_MEMBER},
    {"list", "[PREFIX]", "List keys and their values",
     "Lists all keys, or those that start with PREFIX, in byte order and all at one revision. In a "
     "pipe, --keys-only prints one key per line and escapes keys that are not text.\n\n"
     "A pattern must match the whole key, including PREFIX. --depth counts the slashes after "
     "PREFIX, and shows a folder if it holds a selected key.",
     OPTIONS(OPTIONS_OF_LIST), 0, 1, run_list, GROUP_KEYS,
     .examples = "raftkvctl list app/\n"
                 "raftkvctl list app/ --depth=1\n"
                 "raftkvctl list --match='*/colour' --exclude='test/*'\n"
                 "raftkvctl list app/ --keys-only --limit=10\n"
                 "raftkvctl list --count",
     .flags = COMMAND_ANY_MEMBER | COMMAND_PAGED},
    {"history", "KEY", "Show the versions of a key",
     "Lists the puts and deletes of the key that the history still has, newest first.",
     OPTIONS(OPTION_LIMIT, OPTION_REVISION, OPTION_KEYS_ONLY, OPTION_STALE, OPTION_FULL,
             OPTION_SHOW_TIME),
     1, 1, run_history, GROUP_KEYS, .examples = "raftkvctl history app/colour --limit=10",
     .flags = COMMAND_ANY_MEMBER | COMMAND_PAGED},
    {"txn", "", "Run a transaction",
     "Reads comparisons and operations from standard input, one per line. If all comparisons are "
     "true, runs the operations atomically.\n\n"
     "  if KEY exists|absent\n"
     "  if KEY value|version|create_revision|modify_revision =|!=|<|> VALUE\n"
     "  put KEY VALUE [--previous] [--lease=ID]\n"
     "  get KEY [--revision=N]\n"
     "  delete KEY [--previous] | --prefix=PREFIX | --from=KEY --to=KEY\n"
     "  list [PREFIX] [--from=KEY] [--to=KEY] [--reverse] [--limit=NUMBER] [--keys-only] "
     "[--count]\n"
     "       [--revision=N]\n"
     "  otherwise\n\n"
     "If a comparison is false, the operations after \"otherwise\" run instead, and the exit "
     "status is 3. Without that branch, it fails with CompareFailed. "
     "Use double quotes around a word that contains spaces. See raftkvctl(1) for the "
     "JSON format.",
     OPTIONS(OPTION_FILE, OPTION_FULL), 0, 0, run_transaction, GROUP_KEYS,
     .examples =
         "printf '%s\\n' 'if app/colour value = blue' 'put app/colour green' | raftkvctl txn",
     .flags = COMMAND_ANY_MEMBER},
    {"delete", "[KEY]", "Delete a key or a range of keys",
     "Deletes the key. A key that does not exist is not an error. With --prefix, or --from and "
     "--to, deletes all selected keys atomically and prints their number.",
     OPTIONS(OPTION_IF_REVISION, OPTION_PREVIOUS, OPTION_PREFIX, OPTION_FROM, OPTION_TO), 0, 1,
     run_delete, GROUP_KEYS,
     .examples = "raftkvctl delete app/colour\n"
                 "raftkvctl delete --prefix=app/",
     .flags = COMMAND_ANY_MEMBER},
    {"watch", "[KEY...] [-- COMMAND...]", "Watch keys for changes",
     "Watches the given keys and the range selected by --prefix, --from and --to. Prints one line "
     "per change: revision, put or delete, key and value, separated by tabs. If a node fails, the "
     "watch resumes at another endpoint without losing or repeating a change. It runs until SIGINT "
     "or SIGTERM, or until its output is closed.\n\n"
     "If COMMAND is given, it runs once per change, with RAFTKV_EVENT, RAFTKV_KEY, RAFTKV_VALUE "
     "and RAFTKV_REVISION in its environment and the value on its standard input. To keep "
     "files current, use \"raftkvctl pull\".",
     OPTIONS(OPTION_PREFIX, OPTION_FROM, OPTION_TO, OPTION_FROM_REVISION, OPTION_PREVIOUS,
             OPTION_KEYS_ONLY, OPTION_INITIAL, OPTION_BATCH, OPTION_KILL_DESCENDANTS),
     0, INT_MAX, run_watch, GROUP_KEYS,
     .examples = "raftkvctl watch --prefix=app/\n"
                 "raftkvctl watch app/colour -- systemctl reload shop\n"
                 "raftkvctl watch --prefix=app/ --initial --batch=3 -- ./write-config",
     .flags = COMMAND_ANY_MEMBER | COMMAND_KEEPS_RUNNING},
    {"push", "DIRECTORY PREFIX", "Store a directory as keys",
     "Makes the keys below PREFIX equal to the files in DIRECTORY, and writes only the "
     "differences. Private and executable files stay so after a pull. It leaves out .git, and "
     "leaves keys with a lease alone. Shows a summary and asks before it writes, and prints how to "
     "undo the result. A pull never takes a part of a push.",
     OPTIONS(OPTION_EXCLUDE, OPTION_DEREFERENCE, OPTION_DIFF, OPTION_DRY_RUN, OPTION_YES, OPTION_WAIT),
     2, 2, run_push, GROUP_KEYS,
     .examples = "raftkvctl push ./sites nginx/\n"
                 "raftkvctl push ./sites nginx/ --exclude='*.md' --yes",
     .flags = COMMAND_ANY_MEMBER | COMMAND_NEEDS_TCP},
    {"pull", "PREFIX DIRECTORY [-- COMMAND...]", "Copy keys to a directory",
     "Replaces DIRECTORY, in one step, with a file for each key below PREFIX. The files get the "
     "directory's owner, group and permissions, unless they were pushed as private or executable. "
     "--prepare runs in the new version first, and may "
     "generate or delete files. If it fails or exceeds --timeout, the old version stays.\n\n"
     "COMMAND runs if the files have changed, and is repeated until it succeeds. "
     "With --one-at-a-time, a failure puts the previous files back, and a failure of an untried "
     "version stops the rollout. "
     "raftkv-pull@.service runs pull as a service.",
     OPTIONS(OPTION_FOLLOW, OPTION_PREPARE, OPTION_PREPARE_IS_RELATIVE, OPTION_STALE, OPTION_SETTINGS, OPTION_ONE_AT_A_TIME, OPTION_COMMAND_TIMEOUT), 2, INT_MAX, run_pull, GROUP_KEYS,
     .examples = "raftkvctl pull nginx/ ./copy\n"
                 "raftkvctl pull nginx/ /etc/nginx/shared --prepare='nginx -t' -- nginx -s reload",
     .flags = COMMAND_ANY_MEMBER | COMMAND_NEEDS_TCP | COMMAND_DEPLOYS | COMMAND_HASHES,
     .variant = {OPTION_FOLLOW, COMMAND_ANY_MEMBER | COMMAND_NEEDS_TCP | COMMAND_KEEPS_RUNNING | COMMAND_HASHES}},
    {"rollout", "[PREFIX]", "Show which machines have a push",
     "Shows who pushed last, and the report of each machine that runs pull --follow: its version, "
     "its state, and why it is stuck. The exit status is 0 if all running machines have the "
     "current version, 6 if not, and 12 if none is running.",
     OPTIONS(OPTION_RETRY_ROLLOUT, OPTION_FORGET), 0, 1, run_rollout, GROUP_KEYS,
     .examples = "raftkvctl rollout nginx/\n"
                 "raftkvctl rollout nginx/ --retry\n"
                 "raftkvctl rollout --forget=web-3",
     .flags = COMMAND_HASHES | COMMAND_ANY_MEMBER},
    {"proxy", "[-- COMMAND...]", "Give local programs etcd's API, without TLS",
     "Relays the connections of local programs to a member, as the user of its own certificate. It "
     "follows failures, new certificates and new members, and serves only root and its own "
     "account. With COMMAND, it passes its address in ETCD_ENDPOINTS and ETCDCTL_ENDPOINTS, and "
     "exits with the command's status. raftkv-proxy@.service runs it as a service.",
     OPTIONS(OPTION_LISTEN, OPTION_PROXY_DIRECTORY), 0, INT_MAX, run_proxy, GROUP_KEYS,
     .examples = "raftkvctl proxy -- etcdctl get app/colour\n"
                 "raftkvctl proxy --listen=127.0.0.1:23790",
     .flags = COMMAND_ANY_MEMBER | COMMAND_KEEPS_RUNNING | COMMAND_NEEDS_TCP,
     .refused = OPTIONS(OPTION_BUS, OPTION_NODE, OPTIONS_LOGIN), .ignored = OPTIONS(OPTION_OUTPUT),
     .variant = {OPTION_PROXY_DIRECTORY, COMMAND_LOCAL}},
    {"diff", "[KEY]", "Show how keys have changed",
     "Compares KEY, or the keys selected by --prefix, --match and --exclude, between two points. A "
     "point is a revision or a time, and --to defaults to now. Text values are shown as a unified "
     "diff. With --source, the old keys come from a backup, an archive or a JSON export, and with "
     "--source-cluster from another cluster. An archive or that cluster is read at --from, and an "
     "archive also at --to if that is given. The exit status is 6 if a value or the mode of a "
     "pushed file differs.",
     OPTIONS(OPTION_PREFIX, OPTION_MATCH, OPTION_EXCLUDE, OPTION_FROM_POINT, OPTION_TO_POINT,
             OPTION_SOURCE, OPTION_SOURCE_CLUSTER, OPTION_KEYS_ONLY),
     0, 1, run_diff, GROUP_KEYS,
     .examples = "raftkvctl diff --prefix=app/ --from='10 min ago'\n"
                 "raftkvctl diff app/colour --from=1000 --to=2000\n"
                 "raftkvctl diff --prefix=app/ --source=saved.raftkv --keys-only\n"
                 "raftkvctl diff --prefix=app/ --cluster=production --source-cluster=staging",
     .flags = COMMAND_ANY_MEMBER | COMMAND_PAGED},
    {"revert", "[KEY]", "Bring keys back as they were",
     "Restores, overwrites and deletes KEY, or the keys selected by --prefix, --match and "
     "--exclude, so that they are as at --to, which is a revision or a time. With --source, the "
     "old keys come from a backup, an archive or a JSON export. Shows a summary and asks before it "
     "writes, and prints how to undo the result.\n\n"
     "With --source-cluster, the keys become as they are in that other cluster, which promotes a "
     "prefix from staging to production. Keys with a lease are then left alone, and also with an "
     "export.\n\n"
     "Keys that are written after the summary are skipped and named; the exit status is then 7. So "
     "are keys whose lease has ended, unless --ttl is given. Locks and elections are left alone. "
     "Up to 500 keys and about 4 MiB are written atomically. An interrupted revert can be "
     "repeated.",
     OPTIONS(OPTION_PREFIX, OPTION_MATCH, OPTION_EXCLUDE, OPTION_TO_POINT, OPTION_SOURCE,
             OPTION_SOURCE_CLUSTER, OPTION_ONLY_DELETED, OPTION_REVERT_TTL, OPTION_DRY_RUN, OPTION_YES),
     0, 1, run_revert, GROUP_KEYS,
     .examples = "raftkvctl revert --prefix=app/ --to='10 min ago'\n"
                 "raftkvctl revert app/colour --to=1000 --yes\n"
                 "raftkvctl revert --prefix=app/ --source=saved.raftkv --only-deleted --dry-run\n"
                 "raftkvctl revert --prefix=app/ --cluster=production --source-cluster=staging",
     .flags = COMMAND_ANY_MEMBER},
    {"import", "[PATH]", "Import keys from a backup, a JSON file or a cluster",
     "Writes the keys in PATH (\"-\" for standard input), which is a raftkv backup, the directory "
     "of an archive, or the output of \"raftkvctl list --output=json\", \"etcdctl get -w json\" or "
     "\"consul kv export\". With --source-cluster, the keys come from another cluster instead. "
     "--prefix selects some of the keys. No key is deleted; revert does that. Existing keys are "
     "overwritten unless you pass --keep-existing, and keys that have a lease in the input are "
     "skipped; the exit status is then 7. A backup or a regular file is validated before anything "
     "is written. An import that stops early reports what it wrote and how to resume with --skip.",
     OPTIONS(OPTION_PREFIX, OPTION_UNTIL, OPTION_KEEP_EXISTING, OPTION_DRY_RUN, OPTION_SKIP,
             OPTION_SOURCE_CLUSTER),
     0, 1, run_import, GROUP_KEYS,
     .examples = "raftkvctl import keys.json\n"
                 "raftkvctl import saved.raftkv --prefix=app/\n"
                 "raftkvctl import /var/backups/shop.archive --until=yesterday --keep-existing\n"
                 "raftkvctl import --cluster=staging --source-cluster=production --prefix=app/",
     .flags = COMMAND_ANY_MEMBER},
    {"compact", "REVISION|TIME", "Discard the history before a revision",
     "Discards old versions on all members. REVISION itself can still be read and watched from. "
     "Nodes also compact automatically, according to HistorySec= and HistoryBytes=.",
     NULL, 1, 1, run_compact, GROUP_KEYS, .examples = "raftkvctl compact 1000",
     .flags = COMMAND_ANY_MEMBER},
    {"lease", "ACTION [SECONDS|ID]", "Manage leases",
     "A lease expires unless it is renewed within its time to live. Keys attached to it are "
     "deleted when it expires or is revoked.",
     .group = GROUP_LEASES},
    {"lease grant", "SECONDS", "Create a lease and print its ID",
     "Creates a lease with this time to live. Units such as 2min are accepted.",
     NULL, 1, 1, run_lease_grant, GROUP_LEASES,
     .examples = "raftkvctl lease grant 60  # prints the ID, for put --lease=",
     .flags = COMMAND_ANY_MEMBER},
    {"lease renew", "ID", "Restart the time to live",
     "Renews the lease once. A lease that has expired cannot be renewed.",
     NULL, 1, 1, run_lease_renew, GROUP_LEASES, .examples = "raftkvctl lease renew 1234",
     .flags = COMMAND_ANY_MEMBER},
    {"lease revoke", "ID", "Delete a lease and its keys",
     "Ends the lease now, and deletes the keys that are attached to it.",
     NULL, 1, 1, run_lease_revoke, GROUP_LEASES, .examples = "raftkvctl lease revoke 1234",
     .flags = COMMAND_ANY_MEMBER},
    {"lease show", "ID", "Show a lease and its keys",
     "Shows the time to live of the lease, and the keys that are attached to it.",
     NULL, 1, 1, run_lease_show, GROUP_LEASES, .examples = "raftkvctl lease show 1234",
     .flags = COMMAND_ANY_MEMBER | COMMAND_PAGED},
    {"lease list", "", "List all leases",
     "Lists the leases, including those of locks and elections.",
     NULL, 0, 0, run_lease_list, GROUP_LEASES, .examples = "raftkvctl lease list",
     .flags = COMMAND_ANY_MEMBER | COMMAND_PAGED},
    {"lock", "NAME -- COMMAND...", "Run a command while holding a lock",
     "Acquires the lock NAME, runs the command, and exits with the command's status. Waits "
     "indefinitely unless --timeout or --nonblock is given; the exit status is 5 if it gives up. "
     "If the lock is lost, the command and all its descendants are terminated, "
     "and the exit status is 4. A daemon that the command starts survives its normal exit.\n\n"
     "The command's environment contains RAFTKV_LOCK_NAME, RAFTKV_LOCK_KEY and RAFTKV_LOCK_TOKEN, "
     "a fencing token that increases with each new holder. \"raftkvctl list locks/NAME/\" shows "
     "the holder and the waiters.",
     OPTIONS(OPTION_TTL, OPTION_NONBLOCK, OPTION_RETRY, OPTION_FORWARD_RELOAD,
             OPTION_KILL_DESCENDANTS),
     1, INT_MAX, run_lock, GROUP_LEASES,
     .examples = "raftkvctl lock report -- ./write-report\n"
                 "raftkvctl lock report --nonblock -- ./write-report  # unless it runs elsewhere",
     .flags = HOLDS_LOCK, .ignored = OPTIONS(OPTION_OUTPUT)},
    {"elect", "NAME [-- COMMAND...]", "Take part in an election, or show its winner",
     "With --value, waits until it is elected and then runs the command as lock does. Without a "
     "command, it stays elected until it receives a signal. --show and --follow observe the "
     "election without taking part.",
     OPTIONS(OPTION_VALUE, OPTION_TTL, OPTION_NONBLOCK, OPTION_RETRY, OPTION_FORWARD_RELOAD,
             OPTION_KILL_DESCENDANTS, OPTION_SHOW, OPTION_FOLLOW),
     1, INT_MAX, run_elect, GROUP_LEASES,
     .examples = "raftkvctl elect primary --value=web1 -- ./serve\n"
                 "raftkvctl elect primary --show",
     .flags = HOLDS_LOCK, .variant = {OPTION_SHOW, COMMAND_ANY_MEMBER}},
    {"singleton", "[UNIT]", "List the units that run on one machine at a time",
     "Shows each singleton, where it runs, and which machines stand by.\n\n"
     "With UNIT, waits for the lock of that name, and runs the unit while it holds the lock. "
     "That is not run by hand: use \"systemctl enable --now raftkv-singleton@report.service\" on "
     "each machine, for report.service, or raftkv-singleton@report.timer.service for a timer.",
     OPTIONS(OPTION_TTL, OPTION_GUARD), 0, 1, run_singleton, GROUP_LEASES,
     .examples = "raftkvctl singleton\n"
                 "raftkvctl singleton --ttl=10 report  # in raftkv-singleton@report.service",
     .flags = HOLDS_LOCK,
     .variant = {OPTION_GUARD, COMMAND_LOCAL} /* it must work with a broken configuration */},
    {"user", "ACTION [ARGUMENT...]", "Manage users",
     "Once a role exists, a request must come from a user with a role that allows it.",
     .group = GROUP_ACCESS},
    {"user set", "NAME [ROLE...]", "Create or change a user",
     "Creates the user, or replaces the user's roles and --account. A password is kept. "
     "While access control is on, the roles must exist.",
     OPTIONS(OPTION_ACCOUNT), 1, 33, run_user_set, GROUP_ACCESS,
     .examples = "raftkvctl user set shop app"},
    {"user password", "NAME", "Set a password",
     "Sets the user's password, which is read from the terminal or from --file.",
     OPTIONS(OPTION_FILE), 1, 1, run_user_password, GROUP_ACCESS,
     .examples = "raftkvctl user password alice"},
    {"user token", "NAME", "Set and print a random password",
     "Replaces the user's password with a random one, for use by a program, and prints it.",
     NULL, 1, 1, run_user_token, GROUP_ACCESS,
     .examples = "raftkvctl user token shop > shop.token"},
    {"user remove", "NAME", "Remove a user",
     "Removes the user, and revokes the user's certificates for good.",
     NULL, 1, 1, run_user_remove, GROUP_ACCESS, .examples = "raftkvctl user remove shop",
     .ignored = OPTIONS(OPTION_ACCOUNT, OPTION_FILE)},
    {"user list", "", "List all users",
     "Lists the users, with their roles and Unix user IDs.",
     NULL, 0, 0, run_user_list, GROUP_ACCESS, .examples = "raftkvctl user list",
     .ignored = OPTIONS(OPTION_ACCOUNT, OPTION_FILE),
     .flags = COMMAND_PAGED},
    {"role", "ACTION [ARGUMENT...]", "Manage roles",
     "A role is a set of permissions. " PERMISSIONS,
     .group = GROUP_ACCESS},
    {"role set", "NAME PERMISSION...", "Create or change a role",
     "Creates the role, or replaces its permissions. " PERMISSIONS,
     OPTIONS(OPTION_FORCE), 2, 65, run_role_set, GROUP_ACCESS,
     .examples = "raftkvctl role set app read:config/ read-write:app/\n"
                 "raftkvctl role set admin administer"},
    {"role remove", "NAME", "Remove a role",
     "Removes the role. The last one can be removed only after \"auth disable\".",
     NULL, 1, 1, run_role_remove, GROUP_ACCESS, .examples = "raftkvctl role remove app"},
    {"role list", "", "List all roles",
     "Lists the roles, and the permissions of each.",
     NULL, 0, 0, run_role_list, GROUP_ACCESS, .examples = "raftkvctl role list",
     .flags = COMMAND_PAGED},
    {"auth", "ACTION", "Turn access control on or off",
     "Access control is on from the first \"role set\", unless it has been disabled.",
     .group = GROUP_ACCESS},
    {"auth disable", "", "Allow every request",
     "Turns access control off, but keeps the users and roles.",
     NULL, 0, 0, run_auth_disable, GROUP_ACCESS, .examples = "raftkvctl auth disable"},
    {"auth enable", "", "Enforce the roles again",
     "Turns access control on again after \"auth disable\".",
     NULL, 0, 0, run_auth_enable, GROUP_ACCESS, .examples = "raftkvctl auth enable"},
    {"auth status", "", "Show whether roles are enforced",
     "Prints \"enabled\" if roles exist and are enforced, and otherwise \"disabled\".",
     NULL, 0, 0, run_auth_status, GROUP_ACCESS, .examples = "raftkvctl auth status"},
    {"whoami", "", "Show the current user and roles",
     "Shows which user you are authenticated as, your roles, and whether you are an administrator. "
     "It also shows the name of a cluster that --cluster or $RAFTKV_CLUSTER selects.",
     NULL, 0, 0, run_exchange, GROUP_ACCESS,
     .examples = "raftkvctl whoami\n"
                 "raftkvctl --user=alice whoami"},
    {"certificate", "ACTION [ARGUMENT...]", "Manage TLS certificates",
     "Manages keys and certificates for mutual TLS. By default, a node's files are in "
     "/etc/raftkv/NAME, and yours are in $RAFTKV_TLS or ~/.config/raftkv. Only renew, revoke and "
     "rotate replace existing files without --force.",
     .group = GROUP_ACCESS},
    {"certificate authority", "[NAME]", "Create a certificate authority (CA)",
     "Creates the key and certificate of a CA, by default in /etc/raftkv/authority.",
     OPTIONS(OPTION_DAYS, OPTION_DIRECTORY, OPTION_FORCE), 0, 1, run_certificate_authority,
     GROUP_ACCESS, .examples = "raftkvctl certificate authority",
     ON_TLS_FILES, .ignored = OPTIONS(OPTIONS_ROUTE, OPTIONS_LOGIN)},
    {"certificate node", "NAME", "Create a key and certificate for a node",
     "Creates a key, and signs a certificate with this machine's CA. The default directory is "
     "/etc/raftkv/NAME.",
     OPTIONS(OPTION_ADDRESS, OPTION_AUTHORITY, OPTION_DAYS, OPTION_DIRECTORY, OPTION_FORCE), 1, 1,
     run_certificate_node, GROUP_ACCESS,
     .examples = "raftkvctl certificate node db1 --address=db1.example",
     ON_TLS_FILES, .ignored = OPTIONS(OPTIONS_ROUTE, OPTIONS_LOGIN)},
    {"certificate user", "NAME", "Create a key and certificate for a user",
     "Creates a key, and signs a certificate with this machine's CA. The default directory is "
     "$RAFTKV_TLS or ~/.config/raftkv.",
     OPTIONS(OPTION_AUTHORITY, OPTION_DAYS, OPTION_DIRECTORY, OPTION_FORCE), 1, 1,
     run_certificate_user, GROUP_ACCESS,
     .examples = "raftkvctl certificate user shop --directory=/etc/shop/raftkv",
     ON_TLS_FILES, .ignored = OPTIONS(OPTIONS_ROUTE, OPTIONS_LOGIN)},
    {"certificate request", "node|user NAME", "Create a key and print a signing request",
     "Creates a key if there is none, and prints a request for \"certificate sign\".",
     OPTIONS(OPTION_ADDRESS, OPTION_DIRECTORY), 2, 2, run_certificate_request, GROUP_ACCESS,
     .examples = "raftkvctl certificate request user alice > alice.csr",
     ON_TLS_FILES, .ignored = OPTIONS(OPTIONS_ROUTE, OPTIONS_LOGIN, OPTION_OUTPUT)},
    {"certificate sign", "[FILE]", "Sign a request and print the certificate",
     "Signs the request in FILE or on standard input, and prints the certificate and the CA's.",
     OPTIONS(OPTION_AUTHORITY, OPTION_DAYS), 0, 1, run_certificate_sign, GROUP_ACCESS,
     .examples = "raftkvctl certificate sign alice.csr > alice.crt",
     ON_TLS_FILES, .ignored = OPTIONS(OPTIONS_ROUTE, OPTIONS_LOGIN, OPTION_OUTPUT)},
    {"certificate install", "[FILE]", "Install a signed certificate next to its key",
     "Validates the certificate in FILE or on standard input, and saves it with its CA.",
     OPTIONS(OPTION_DIRECTORY, OPTION_FORCE), 0, 1, run_certificate_install, GROUP_ACCESS,
     .examples = "raftkvctl certificate install alice.crt",
     ON_TLS_FILES, .ignored = OPTIONS(OPTIONS_ROUTE, OPTIONS_LOGIN)},
    {"certificate renew", "[NODE]", "Renew a node's certificate, or your own",
     "Renews the certificate with this machine's CA, and keeps its names and key. If yours is "
     "from init or an invitation, the cluster renews it instead. With --follow, the command keeps "
     "running, and does so whenever half of the lifetime is over.",
     OPTIONS(OPTION_AUTHORITY, OPTION_DAYS, OPTION_DIRECTORY, OPTION_FOLLOW), 0, 1,
     run_certificate_renew, GROUP_ACCESS,
     .examples = "raftkvctl certificate renew\n"
                 "raftkvctl certificate renew db1",
     ON_TLS_FILES, .ignored = OPTIONS(OPTIONS_LOGIN)},
    {"certificate list", "[USER]", "List the certificates of invited users",
     "Shows each machine that has joined as a user, with the ID of its invitation.",
     NULL, 0, 1, run_certificate_list, GROUP_ACCESS, .examples = "raftkvctl certificate list alice",
     .flags = COMMAND_ANY_MEMBER | COMMAND_PAGED},
    {"certificate revoke", "[FILE | node|user NAME | invitation ID]", "Revoke certificates",
     "Revokes all certificates of a node or user, the one from an invitation, or the one in FILE. "
     "In a cluster from init, run it as root on any member; it takes effect on all. Otherwise, the "
     "exit status is 7: copy the CA's revocation list, ca.crl, to every node, and reload them. "
     "--force revokes an unknown name, or a node that the majority needs.",
     OPTIONS(OPTION_AUTHORITY, OPTION_FORCE), 0, 2, run_certificate_revoke, GROUP_ACCESS,
     .examples = "raftkvctl certificate revoke user alice\n"
                 "raftkvctl certificate revoke invitation 42",
     ON_TLS_FILES, .ignored = OPTIONS(OPTIONS_ROUTE, OPTIONS_LOGIN)},
    {"certificate update-crl", "", "Add the cluster's revocations to ca.crl",
     "Run it as root on a member before you save the CA, or before a downgrade. Members do not "
     "need it.",
     NULL, 0, 0, run_certificate_update_crl, GROUP_ACCESS,
     .examples = "raftkvctl certificate update-crl", ON_TLS_FILES},
    {"certificate rotate", "[KEY...]", "Replace the CA of a cluster from init",
     "Moves the members and users to a new CA. Run it as root on a member. It waits for all "
     "members and users, and can be repeated; --force goes on without them. After a theft, add "
     "--stolen: you then confirm each member's KEY, and invite all users again.",
     OPTIONS(OPTION_STOLEN, OPTION_FORCE, OPTION_YES, OPTION_NODE_NAME, OPTION_DIRECTORY), 0,
     INT_MAX, run_rotate, GROUP_ACCESS,
     .examples = "raftkvctl certificate rotate\n"
                 "raftkvctl certificate rotate --stolen",
     .flags = COMMAND_LOCAL | COMMAND_OWN_CLUSTER, .refused = OPTIONS(OPTIONS_CONNECTION)},
    {"certificate show", "[FILE...]", "Show certificates and signing requests",
     "Shows the subject, issuer and expiry date of what is in the files, or on standard input.",
     NULL, 0, INT_MAX, run_certificate_show, GROUP_ACCESS,
     .examples = "raftkvctl certificate show /etc/raftkv/db1/tls.crt",
     ON_TLS_FILES, .ignored = OPTIONS(OPTIONS_ROUTE, OPTIONS_LOGIN)},
    {"member", "ACTION [ARGUMENT...]", "Add, remove or list members",
     "Changes or shows the membership. To set up a new machine, use invite and join instead.",
     .group = GROUP_MEMBERS},
    {"member add", "NAME PEER-ADDRESS", "Add a running node",
     "Connects to PEER-ADDRESS (HOST:PORT), verifies that the node there is NAME, and adds it. "
     "Returns when the node has caught up and has been promoted to voter.\n\n"
     "With --nonvoter, it does not wait. The node then replicates the data, but does not count "
     "towards a majority. Repeat the command without that option to promote it.",
     OPTIONS(OPTION_NONVOTER, OPTION_EXPECTED_INDEX), 2, 2, run_member_add, GROUP_MEMBERS,
     .examples = "raftkvctl member add db2 db2.example:4712\n"
                 "raftkvctl member add db2 db2.example:4712 --timeout=30min  # with much data"},
    {"member remove", "NAME", "Remove a member",
     "Removes the member from the cluster, and ends the access of root on its machine. "
     "Fails with WouldLoseQuorum unless a majority of the "
     "remaining voters can write. --force starts the removal anyway; it and all writes are then "
     "blocked until enough voters return. If they never do, the cluster is lost.",
     OPTIONS(OPTION_EXPECTED_INDEX, OPTION_FORCE), 1, 1, run_member_remove, GROUP_MEMBERS,
     .examples = "raftkvctl member remove db2"},
    {"member list", "[MEMBER]", "List the members",
     "Lists the committed membership and its configuration index, for use with --expected-index. "
     "MEMBER selects one member by name or by ID (hexadecimal, or decimal as on D-Bus).",
     OPTIONS(OPTION_STALE, OPTION_PENDING), 0, 1, run_member_list, GROUP_MEMBERS,
     .examples = "raftkvctl member list\n"
                 "raftkvctl member list --pending"},
    {"members", "[MEMBER]", "Same as \"member list\"",
     "An older name for \"member list\", whose help has the details.",
     OPTIONS(OPTION_STALE, OPTION_PENDING), 0, 1, run_member_list, GROUP_MEMBERS,
     .examples = "raftkvctl members",
     .flags = COMMAND_RARE},
    {"add-voter", "NAME PEER-ADDRESS", "Same as \"member add\"",
     "An older name for \"member add\", whose help has the details.",
     OPTIONS(OPTION_EXPECTED_INDEX), 2, 2, run_exchange, GROUP_MEMBERS,
     .examples = "raftkvctl add-voter db2 db2.example:4712",
     .flags = COMMAND_RARE},
    {"add-nonvoter", "NAME PEER-ADDRESS", "Same as \"member add --nonvoter\"",
     "An older name for \"member add --nonvoter\", whose help has the details.",
     OPTIONS(OPTION_EXPECTED_INDEX), 2, 2, run_exchange, GROUP_MEMBERS,
     .examples = "raftkvctl add-nonvoter db4 db4.example:4712",
     .flags = COMMAND_RARE},
    {"accept", "NAME", "Accept a request to join the cluster",
     "Adds a node that is waiting to join (see \"member list --pending\"). Works like "
     "\"member add\".",
     OPTIONS(OPTION_NONVOTER, OPTION_EXPECTED_INDEX), 1, 1, run_exchange, GROUP_MEMBERS,
     .examples = "raftkvctl accept db2\n"
                 "raftkvctl accept db4 --nonvoter",
     .flags = COMMAND_RARE},
    {"reject", "NAME", "Reject a request to join the cluster",
     "Rejects a node that is waiting to join. The current leader stops listing it as pending, but "
     "accept can still add it.",
     NULL, 1, 1, run_exchange, GROUP_MEMBERS, .examples = "raftkvctl reject db2",
     .flags = COMMAND_RARE},
    {"remove-server", "NAME", "Same as \"member remove\"",
     "An older name for \"member remove\", whose help has the details.",
     OPTIONS(OPTION_EXPECTED_INDEX, OPTION_FORCE), 1, 1, run_member_remove, GROUP_MEMBERS,
     .examples = "raftkvctl remove-server db2",
     .flags = COMMAND_RARE},
    {"demote-voter", "NAME", "Demote a voter to a non-voter",
     "Demotes the voter to a non-voter, which replicates the data but does not count towards a "
     "majority. The WouldLoseQuorum check and --force work as for \"member remove\".",
     OPTIONS(OPTION_EXPECTED_INDEX, OPTION_FORCE), 1, 1, run_exchange, GROUP_MEMBERS,
     .examples = "raftkvctl demote-voter db2"},
    {"transfer-leadership", "[NAME]", "Transfer leadership to another voter",
     "Transfers leadership to NAME, or to the most up-to-date voter, and returns when the new "
     "leader is known. If the voter does not catch up in time, the command fails with Timeout and "
     "the leader stays the same.",
     NULL, 0, 1, run_exchange, GROUP_MEMBERS,
     .examples = "raftkvctl transfer-leadership\n"
                 "raftkvctl transfer-leadership db2"},
    {"status", "", "Show the state of every member",
     "Shows each member's role, state, term and revision, how far it lags behind the highest "
     "commit index, its sync time and round trip, and whether it responds. "
     "A second table shows snapshot transfers in progress. "
     "A lost majority is reported on standard error, but the exit status is still 0; use health in "
     "scripts.",
     NULL, 0, 0, run_exchange, GROUP_MONITORING,
     .examples = "raftkvctl status\n"
                 "raftkvctl --endpoints=db1.example:4711 status --output=json"},
    {"health", "", "Check whether the cluster takes writes",
     "Exits with 0, and prints \"healthy\": true in JSON, if a majority of the voters follows a "
     "leader, and writes are not refused for lack of space. Otherwise exits with the status of the "
     "error. A monitor should read \"state\" from --output=json (healthy, degraded, unavailable or "
     "unknown). To restart a hanging node, use verify-leader or /livez. "
     "The default timeout is 5 seconds. With --strict, also fails with "
     "Unavailable unless it is safe to stop a member: the cluster must be healthy, and tolerate "
     "the failure of a voter.",
     OPTIONS(OPTION_STRICT), 0, 0, run_health, GROUP_MONITORING,
     .examples = "raftkvctl health\n"
                 "raftkvctl health --strict  # before you stop a member"},
    {"stats", "", "Show the statistics of a node",
     "Shows the node's statistics since it started: Raft, log, state, snapshots, requests and "
     "connections. Over D-Bus, units and descriptions are omitted; see org.raftkv1(5).",
     NULL, 0, 0, run_exchange, GROUP_MONITORING, .examples = "raftkvctl stats",
     .flags = COMMAND_PAGED},
    {"metrics", "", "Print the metrics of a node",
     "Prints the node's metrics in the Prometheus text format, as served at /metrics. Works "
     "without "
     "ListenMetrics= and without a leader.",
     NULL, 0, 0, run_metrics, GROUP_MONITORING,
     .examples = "raftkvctl metrics | grep raftkv_alarm",
     .flags = COMMAND_PAGED},
    {"clients", "", "Show who is loading the cluster",
     "Lists the node's TCP, etcd and D-Bus connections with their user, request rate, bytes, "
     "watches and leases, busiest first. Then shows what each user has cost the whole cluster in "
     "the last minute, including closed connections; in a pipe, on standard error. Needs "
     "the permission inspect. The default limit is 1000.",
     OPTIONS(OPTION_LIMIT), 0, 0, run_clients, GROUP_MONITORING,
     .examples = "raftkvctl clients --limit=10",
     .flags = COMMAND_PAGED},
    {"usage", "[PREFIX]", "Show which prefixes take the most space",
     "Adds up the keys that start with PREFIX, and their history, in groups that end at the next "
     "separator, like du. Shows the 50 largest groups, or up to 1000 with --limit, and the total. "
     "Sizes are those of keys and values, not of files.",
     OPTIONS(OPTION_DEPTH, OPTION_SEPARATOR, OPTION_LIMIT, OPTION_STALE), 0, 1, run_usage,
     GROUP_MONITORING,
     .examples = "raftkvctl usage\n"
                 "raftkvctl usage app/ --depth=2",
     .flags = COMMAND_PAGED},
    {"bug-report", "FILE", "Collect the facts for a bug report",
     "Writes versions, status, health, settings, metrics and the node's journal to a new text "
     "file, or to standard output for \"-\". Run it as root on the affected node's machine. It "
     "works without a leader, and while the node is down. The exit status is 7 if a part is "
     "incomplete.\n\n"
     "The report holds no values, private keys, passwords or tokens. It can name keys, users, "
     "hosts and addresses, so read it before you send it.",
     NULL, 1, 1, run_bug_report, GROUP_MONITORING,
     .examples = "raftkvctl bug-report report.txt\n"
                 "raftkvctl bug-report - | less"},
    {"verify-leader", "", "Confirm which node is the leader",
     "Asks the leader to confirm its leadership with a majority of the voters, and prints its name "
     "and term.",
     NULL, 0, 0, run_exchange, GROUP_MONITORING, .examples = "raftkvctl verify-leader",
     .flags = COMMAND_RARE},
    {"backup", "FILE [-- COMMAND...]", "Save a backup to a file",
     "Writes a consistent copy of all data to FILE, or to standard output for \"-\", while writes "
     "continue. The backup holds every write that was acknowledged before the command started. "
     "This needs a leader; --stale saves what the node has instead. FILE is replaced only by a "
     "complete backup, and only its owner can read it. --timeout= applies to each step, not to the "
     "whole backup. To restore it, use \"init --restore\". With --keep, the oldest backups are "
     "removed after the new one has been verified. Such a backup fails rather than take disk space "
     "that the node needs, unless --force is given.\n\n"
     "COMMAND gets the verified backup on standard input, to send it elsewhere. \"status\" counts "
     "the backup only if COMMAND succeeds, which is safer than a pipe.",
     OPTIONS(OPTION_KEEP, OPTION_REQUIRE_LEADER, OPTION_STALE, OPTION_FORCE), 1, INT_MAX,
     run_backup, GROUP_BACKUP,
     .examples = "raftkvctl backup saved.raftkv\n"
                 "raftkvctl backup --keep=7 /var/backups/shop"},
    {"archive", "DIRECTORY", "Keep every change in a directory",
     "Saves a base backup and then every change of keys, leases, users and roles, at most two "
     "seconds after it was made, until it is stopped. It waits while there is no leader or no disk "
     "space. If it has missed changes, it records the gap and takes a new base. To restore any "
     "point, use \"raftkvctl init --restore=DIRECTORY --until\".",
     OPTIONS(OPTION_RETENTION, OPTION_BASE_INTERVAL), 1, 1, run_archive, GROUP_BACKUP,
     .examples = "raftkvctl archive /var/backups/shop.archive\n"
                 "raftkvctl archive --retention=30d --base-interval=6h /var/backups/shop.archive",
     .flags = COMMAND_ANY_MEMBER | COMMAND_KEEPS_RUNNING, .ignored = OPTIONS(OPTION_OUTPUT)},
    {"check", "PATH", "Verify a backup or an archive",
     "Verifies the backup in PATH, or on standard input for \"-\", and shows what it holds and "
     "when it was taken. PATH may also be a snapshot of etcd. For the directory of an archive, "
     "lists the spans that can be restored. Needs no node. Damage fails with InvalidArgument.",
     NULL, 1, 1, run_check, GROUP_BACKUP, .examples = "raftkvctl check saved.raftkv",
     .flags = COMMAND_LOCAL, .ignored = OPTIONS(OPTIONS_CONNECTION, OPTION_TIMEOUT)},
    {"backup-etcd", "URL FILE", "Save a running etcd as a backup",
     "Copies all keys of the etcd at URL, with their revisions, versions and leases, into a backup "
     "for \"raftkvd --restore\". Verifies the copy. The exit status is 7 if etcd was written to "
     "meanwhile. An etcd with logins is refused; restore its snapshot instead. --cacert, --cert "
     "and --key are for etcd. Needs no node, and does not change etcd.",
     NULL, 2, 2, run_backup_etcd, GROUP_BACKUP,
     .examples = "raftkvctl backup-etcd http://etcd1.example:2379 etcd.raftkv\n"
                 "raftkvctl backup-etcd https://etcd1.example:2379 etcd.raftkv --cacert=ca.crt",
     .flags = COMMAND_LOCAL | COMMAND_RARE,
     .ignored = OPTIONS(OPTION_ENDPOINTS, OPTION_BUS, OPTION_NODE, OPTION_CONFIG, OPTION_USER,
                        OPTION_PASSWORD_FILE, OPTION_CLUSTER)},
    {"verify", "", "Compare the data of all members",
     "Compares the keys, users and roles of all members at one revision while they serve. A member "
     "that differs gets the alarm data-differs, and one that agrees loses it. The exit status is 6 "
     "if a member differs, and otherwise 7 if one could not be checked.",
     NULL, 0, 0, run_verify, GROUP_MAINTENANCE, .examples = "raftkvctl verify"},
    {"snapshot", "", "Compact the log of a node",
     "Compacts the node's log, keeping the last TrailingEntries= entries. This does not create a "
     "backup. Prints the index of the snapshot and the time taken. Nodes also take "
     "snapshots automatically.",
     NULL, 0, 0, run_exchange, GROUP_MAINTENANCE,
     .examples = "raftkvctl --endpoints=db2.example:4711 snapshot",
     .flags = COMMAND_RARE},
    {"barrier", "", "Wait until all earlier writes are applied",
     "Appends an empty log entry, waits until the leader has applied it, and prints its index.",
     NULL, 0, 0, run_exchange, GROUP_MAINTENANCE, .examples = "raftkvctl barrier",
     .flags = COMMAND_RARE},
    {"operations", "", "List long-running operations",
     "Lists the node's membership changes, leadership transfers, snapshots and backups that are "
     "running or finished in the last 5 minutes. Each has a token for use with await and cancel.",
     NULL, 0, 0, run_exchange, GROUP_MAINTENANCE, .examples = "raftkvctl operations",
     .flags = COMMAND_PAGED},
    {"await", "TOKEN", "Wait for an operation to finish",
     "Waits for an operation on the node to finish, and reports the same result or error as the "
     "command that started it. For a backup, reports only that it was read completely.",
     NULL, 1, 1, run_exchange, GROUP_MAINTENANCE,
     .examples = "raftkvctl await 00003f9a1c2b7d40 --timeout=10min"},
    {"cancel", "TOKEN", "Cancel an operation",
     "Reports the operation as cancelled to all clients that wait for it. A backup is aborted, and "
     "an operation that is still waiting for a leader is dropped. Other work that has started "
     "continues; use \"member remove\" to undo the addition of a member.",
     NULL, 1, 1, run_exchange, GROUP_MAINTENANCE, .examples = "raftkvctl cancel 00003f9a1c2b7d40"},
    {"help", "[COMMAND [ACTION]]", "Show help",
     "Lists the commands and global options, or describes one command or action. \"help more\" "
     "lists the commands that are rarely needed.",
     NULL, 0, 2, run_help, GROUP_MAINTENANCE,
     .examples = "raftkvctl help put\n"
                 "raftkvctl help certificate rotate",
     .flags = COMMAND_LOCAL | COMMAND_PAGED},
    {0},
};
