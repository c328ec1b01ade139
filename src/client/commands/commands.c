#include "client/commands/commands.h"

#include <limits.h>

#include "client/backup/backup.h"
#include "client/certificates/certificate.h"
#include "client/lock/lock.h"
#include "client/setup/setup.h"
#include "client/singleton/singleton.h"

#define OPTIONS_OF_LIST                                                                        \
    OPTION_FROM, OPTION_TO, OPTION_REVERSE, OPTION_LIMIT, OPTION_KEYS_ONLY, OPTION_COUNT_KEYS, \
        OPTION_STALE, OPTION_MIN_REVISION, OPTION_REVISION, OPTION_CONSISTENT, OPTION_FULL
#define OPTIONS_OF_NEW_NODE OPTION_ADDRESS, OPTION_PORT, OPTION_ETCD_PORT, OPTION_METRICS_PORT

const struct command commands[] = {
    {"init", "", "Create a cluster on this machine",
     "Sets up the first node of a cluster, with TLS and access control. Creates a CA, certificates "
     "for the node and for you as the user admin, and /etc/raftkv/NAME.conf, and enables and "
     "starts the unit. Run it as root. It can be repeated after an interruption. It needs --force "
     "if another cluster still counts this machine as a member.\n\n"
     "The name and address default to this machine's. Others connect to the first --address.\n\n"
     "With --restore, the cluster starts with the data of a backup or an archive. With the saved CA "
     "in --authority, applications keep their certificates. --force sets existing data aside.",
     OPTIONS(OPTIONS_OF_NEW_NODE, OPTION_NODE_NAME, OPTION_LIFETIME, OPTION_DIRECTORY,
             OPTION_RESTORE, OPTION_RESTORE_UNTIL, OPTION_SAVED_AUTHORITY, OPTION_FORCE),
     0, 0, run_init, GROUP_SETUP,
     "raftkvctl init\n"
     "raftkvctl init --restore=/srv/raftkv.backup --authority=/srv/authority\n"
     "raftkvctl init --name=db-1 --address=db-1.example --etcd-port=2379"},
    {"invite", "[NAME]", "Print a token for a new node or user",
     "Invites the node NAME, or with --user a person or an application, and prints a token for "
     "\"raftkvctl join\". The token works once; keep it secret until then. A user is created if "
     "necessary. To log in with a password, put --user before the command.",
     OPTIONS(OPTION_INVITEE, OPTION_ROLE, OPTION_TTL), 0, 1, run_invite, GROUP_SETUP,
     "raftkvctl invite db-2\n"
     "raftkvctl invite db-3 --ttl=10min | ssh db-3 raftkvctl join -\n"
     "raftkvctl invite --user=shop --role=app"},
    {"join", "[TOKEN]", "Join a cluster with a token",
     "Uses a token from \"raftkvctl invite\". If TOKEN is \"-\", it is read from standard input, "
     "where other users cannot see it. The command can be repeated after an interruption.\n\n"
     "For a node, run it as root. It gets a certificate and a copy of the CA, writes "
     "/etc/raftkv/NAME.conf, enables and starts the unit, and waits until the node is a voter. "
     "Data from before a removal, recovery or restore is set aside. That needs --force if the "
     "node's old cluster still works, or is unrelated.\n\n"
     "For a user, it writes a key, a certificate and client.conf to ~/.config/raftkv or "
     "--directory.",
     OPTIONS(OPTIONS_OF_NEW_NODE, OPTION_FILE, OPTION_DIRECTORY, OPTION_FORCE), 0, 1, run_join,
     GROUP_SETUP,
     "raftkvctl join -  # then paste the token\n"
     "raftkvctl join --file=db-2.token --address=192.0.2.12 --etcd-port=2379\n"
     "raftkvctl join --file=shop.token --directory=/etc/shop/raftkv"},
    {"leave", "", "Undo init or join on this machine",
     "Asks for confirmation, removes this machine's node from its cluster, and disables its units. "
     "It then deletes the node's data, configuration and key, the copy of the CA, and your "
     "certificate for that cluster. Run it as root, also after \"member remove\". The last member, "
     "or one that cannot reach its cluster, needs --force.\n\n"
     "Without a node, or with only --directory, it deletes a user's key and certificate.",
     OPTIONS(OPTION_NODE_NAME, OPTION_DIRECTORY, OPTION_YES, OPTION_FORCE), 0, 0, run_leave,
     GROUP_SETUP,
     "raftkvctl leave\n"
     "raftkvctl leave --directory=/etc/shop/raftkv --yes"},
    {"recover", "", "Go on after the loss of a majority",
     "Makes this machine's node the only member of a new cluster, and prints a join command for "
     "each other member. Run it as root on a survivor, and only if a majority of the voters is "
     "permanently lost: writes that have not reached this node are lost too. The lost machines "
     "must stay off.\n\n"
     "It asks for confirmation, keeps a copy of the old data, and can be repeated after an "
     "interruption. It refuses while there is a leader. Without --force, it also refuses if "
     "another survivor has newer data. See guide/recovery.md.",
     OPTIONS(OPTION_NODE_NAME, OPTION_DIRECTORY, OPTION_YES, OPTION_FORCE), 0, 0, run_recover,
     GROUP_BACKUP,
     "raftkvctl recover\n"
     "raftkvctl recover --yes --output=json"},
    {"invitation", "ACTION [ID|NAME]", "List or revoke invitations",
     "Revoking a token does not affect a certificate that was issued for it.\n\n"
     "  list         list the invitations and their states\n"
     "  revoke ID    make a token invalid\n"
     "  revoke NAME  make all tokens for a node or user invalid",
     NULL, 1, 2, run_invitation, GROUP_SETUP,
     "raftkvctl invitation list\n"
     "raftkvctl invitation revoke db-2"},
    {"put", "KEY VALUE", "Set a key",
     "Sets the key, and returns once a majority of the voters has the write on disk. If VALUE is "
     "\"-\", the value is read from standard input. Put \"--\" before an argument that starts with "
     "\"-\". If an --if condition is false, nothing is written and the command fails with "
     "CompareFailed.",
     OPTIONS(OPTION_FILE, OPTION_IF_ABSENT, OPTION_IF_REVISION, OPTION_IF_VALUE, OPTION_PREVIOUS,
             OPTION_LEASE),
     1, 2, run_put, GROUP_KEYS,
     "raftkvctl put app/colour blue\n"
     "raftkvctl put app/owner alice --if-absent\n"
     "raftkvctl put app/host --file=/etc/hostname"},
    {"get", "[KEY]", "Print the value of a key",
     "Prints the value, followed by a newline. On a terminal, a value that is not text is escaped. "
     "With --prefix instead of KEY, get works like list and accepts the same options.",
     OPTIONS(OPTION_RAW, OPTION_PREFIX, OPTIONS_OF_LIST), 0, 1, run_get, GROUP_KEYS,
     "raftkvctl get app/colour\n"
     "raftkvctl get app/colour --output=json  # with its revisions and version\n"
     "raftkvctl get app/host --raw > host.txt"},
    {"list", "[PREFIX]", "List keys and their values",
     "Lists all keys, or those that start with PREFIX, in byte order. A long list is read in "
     "pages, and later pages may include later writes. In a pipe, --keys-only prints one key per "
     "line and escapes keys that are not text.",
     OPTIONS(OPTIONS_OF_LIST), 0, 1, run_list, GROUP_KEYS,
     "raftkvctl list app/\n"
     "raftkvctl list app/ --keys-only --limit=10\n"
     "raftkvctl list --count"},
    {"history", "KEY", "Show the versions of a key",
     "Lists the puts and deletes of the key that the history still has, newest first.",
     OPTIONS(OPTION_LIMIT, OPTION_REVISION, OPTION_KEYS_ONLY, OPTION_STALE, OPTION_FULL,
             OPTION_SHOW_TIME),
     1, 1, run_history, GROUP_KEYS, "raftkvctl history app/colour --limit=10"},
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
     "printf '%s\\n' 'if app/colour value = blue' 'put app/colour green' | raftkvctl txn"},
    {"delete", "[KEY]", "Delete a key or a range of keys",
     "Deletes the key. A key that does not exist is not an error. With --prefix, or --from and "
     "--to, deletes all selected keys atomically and prints their number.",
     OPTIONS(OPTION_IF_REVISION, OPTION_PREVIOUS, OPTION_PREFIX, OPTION_FROM, OPTION_TO), 0, 1,
     run_delete, GROUP_KEYS,
     "raftkvctl delete app/colour\n"
     "raftkvctl delete --prefix=app/"},
    {"watch", "[KEY...] [-- COMMAND...]", "Watch keys for changes",
     "Watches the given keys and the range selected by --prefix, --from and --to. Prints one line "
     "per change: revision, put or delete, key and value, separated by tabs. If a node fails, the "
     "watch resumes at another endpoint without losing or repeating a change. It runs until SIGINT "
     "or SIGTERM, or until its output is closed.\n\n"
     "If COMMAND is given, it runs once per change, with RAFTKV_EVENT, RAFTKV_KEY, RAFTKV_VALUE "
     "and RAFTKV_REVISION in its environment and the value on its standard input. To keep a "
     "generated file current, use --initial and --batch.",
     OPTIONS(OPTION_PREFIX, OPTION_FROM, OPTION_TO, OPTION_FROM_REVISION, OPTION_PREVIOUS,
             OPTION_KEYS_ONLY, OPTION_INITIAL, OPTION_BATCH, OPTION_KILL_DESCENDANTS),
     0, INT_MAX, run_watch, GROUP_KEYS,
     "raftkvctl watch --prefix=app/\n"
     "raftkvctl watch app/colour -- systemctl reload shop\n"
     "raftkvctl watch --prefix=app/ --initial --batch=3 -- ./write-config"},
    {"diff", "[KEY]", "Show how keys have changed",
     "Compares KEY, or the keys selected by --prefix, --match and --exclude, between two points. A "
     "point is a revision or a time, and --to defaults to now. Text values are shown as a unified "
     "diff. With --source, the old keys come from a backup or an archive. An archive is read at "
     "--from, and also at --to if that is given. The exit status is 6 if there are differences.",
     OPTIONS(OPTION_PREFIX, OPTION_MATCH, OPTION_EXCLUDE, OPTION_FROM_POINT, OPTION_TO_POINT,
             OPTION_SOURCE, OPTION_KEYS_ONLY),
     0, 1, run_diff, GROUP_KEYS,
     "raftkvctl diff --prefix=app/ --from='10 min ago'\n"
     "raftkvctl diff app/colour --from=1000 --to=2000\n"
     "raftkvctl diff --prefix=app/ --source=saved.raftkv --keys-only"},
    {"revert", "[KEY]", "Bring keys back as they were",
     "Restores, overwrites and deletes KEY, or the keys selected by --prefix, --match and "
     "--exclude, so that they are as at --to, which is a revision or a time. With --source, the "
     "old keys come from a backup or an archive. Shows a summary and asks before it writes, and "
     "prints how to undo the result.\n\n"
     "Keys that are written after the summary, and keys whose lease has ended, are skipped and "
     "named; the exit status is then 7. Up to 500 keys and about 4 MiB are written atomically. An "
     "interrupted revert can be repeated.",
     OPTIONS(OPTION_PREFIX, OPTION_MATCH, OPTION_EXCLUDE, OPTION_TO_POINT, OPTION_SOURCE,
             OPTION_ONLY_DELETED, OPTION_DRY_RUN, OPTION_YES),
     0, 1, run_revert, GROUP_KEYS,
     "raftkvctl revert --prefix=app/ --to='10 min ago'\n"
     "raftkvctl revert app/colour --to=1000 --yes\n"
     "raftkvctl revert --prefix=app/ --source=saved.raftkv --only-deleted --dry-run"},
    {"import", "PATH", "Import keys from a backup, an archive or a JSON file",
     "Writes the keys in PATH (\"-\" for standard input), which is a raftkv backup, the directory "
     "of an archive, or the output of \"raftkvctl list --output=json\", \"etcdctl get -w json\" "
     "or \"consul kv export\". --prefix selects keys from a backup or an archive. Existing keys "
     "are overwritten unless you pass --keep-existing, and keys that have a "
     "lease in the input are skipped. A backup or a regular file is validated before anything is "
     "written. An import that stops early reports what it wrote and how to resume with --skip.",
     OPTIONS(OPTION_PREFIX, OPTION_UNTIL, OPTION_KEEP_EXISTING, OPTION_DRY_RUN, OPTION_SKIP),
     1, 1, run_import, GROUP_KEYS,
     "raftkvctl import keys.json\n"
     "raftkvctl import saved.raftkv --prefix=app/\n"
     "raftkvctl import /var/backups/shop.archive --until=yesterday --keep-existing"},
    {"compact", "REVISION|TIME", "Discard the history before a revision",
     "Discards old versions on all members. REVISION itself can still be read and watched from. "
     "Nodes also compact automatically, according to HistorySec= and HistoryBytes=.",
     NULL, 1, 1, run_compact, GROUP_KEYS, "raftkvctl compact 1000"},
    {"lease", "ACTION [SECONDS|ID]", "Manage leases",
     "A lease expires unless it is renewed within its time to live. Keys attached to it are "
     "deleted when it expires or is revoked.\n\n"
     "  grant SECONDS  create a lease and print its ID\n"
     "  renew ID       restart the time to live\n"
     "  revoke ID      delete a lease and its keys\n"
     "  show ID        show a lease and its keys\n"
     "  list           list all leases",
     NULL, 1, 2, run_lease, GROUP_LEASES,
     "raftkvctl lease grant 60  # prints the ID, for put --lease=\n"
     "raftkvctl lease renew 1234\n"
     "raftkvctl lease list"},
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
     "raftkvctl lock report -- ./write-report\n"
     "raftkvctl lock report --nonblock -- ./write-report  # unless it runs elsewhere"},
    {"elect", "NAME [-- COMMAND...]", "Take part in an election, or show its winner",
     "With --value, waits until it is elected and then runs the command as lock does. Without a "
     "command, it stays elected until it receives a signal. --show and --follow observe the "
     "election without taking part.",
     OPTIONS(OPTION_VALUE, OPTION_TTL, OPTION_NONBLOCK, OPTION_RETRY, OPTION_FORWARD_RELOAD,
             OPTION_KILL_DESCENDANTS, OPTION_SHOW, OPTION_FOLLOW),
     1, INT_MAX, run_elect, GROUP_LEASES,
     "raftkvctl elect primary --value=web1 -- ./serve\n"
     "raftkvctl elect primary --show"},
    {"singleton", "UNIT", "Run a systemd unit on one machine at a time",
     "Waits for the lock that is named after UNIT, and runs the unit while it holds that lock. "
     "It is not run by hand: use \"systemctl enable --now raftkv-singleton@report.service\" on "
     "each machine, for report.service, or raftkv-singleton@report.timer.service for a timer.",
     OPTIONS(OPTION_TTL, OPTION_GUARD), 1, 1, run_singleton, GROUP_LEASES,
     "raftkvctl singleton --ttl=10 report  # in raftkv-singleton@report.service"},
    {"user", "ACTION [ARGUMENT...]", "Manage users",
     "Once a role exists, a request must come from a user with a role that allows it.\n\n"
     "  set NAME [ROLE...]  create a user, or replace the user's roles and --account\n"
     "  password NAME       set the password, read from the terminal or --file\n"
     "  token NAME          set and print a random password, for use by a program\n"
     "  remove NAME         remove a user\n"
     "  list                list all users",
     OPTIONS(OPTION_ACCOUNT, OPTION_FILE), 1, INT_MAX, run_user, GROUP_ACCESS,
     "raftkvctl user set shop app\n"
     "raftkvctl user token shop > shop.token\n"
     "raftkvctl user list"},
    {"role", "ACTION [ARGUMENT...]", "Manage roles",
     "A role is a set of permissions. read:PREFIX, write:PREFIX and read-write:PREFIX apply to the "
     "keys that start with PREFIX, or to all keys if it is empty. administer allows everything.\n\n"
     "  set NAME PERMISSION...  create a role, or replace its permissions\n"
     "  remove NAME             remove a role; removing the last one turns access control off\n"
     "  list                    list all roles",
     NULL, 1, INT_MAX, run_role, GROUP_ACCESS,
     "raftkvctl role set app read:config/ read-write:app/\n"
     "raftkvctl role set admin administer"},
    {"auth", "ACTION", "Turn access control on or off",
     "Access control is on from the first \"role set\", unless it has been disabled.\n\n"
     "  disable  allow every request, but keep the users and roles\n"
     "  enable   enforce the roles again\n"
     "  status   print enabled or disabled",
     NULL, 1, 1, run_auth, GROUP_ACCESS, "raftkvctl auth status"},
    {"whoami", "", "Show the current user and roles",
     "Shows which user you are authenticated as, your roles, and whether you are an administrator.",
     NULL, 0, 0, run_exchange, GROUP_ACCESS,
     "raftkvctl whoami\n"
     "raftkvctl --user=alice whoami"},
    {"certificate", "ACTION [ARGUMENT...]", "Manage TLS certificates",
     "Manages keys and certificates for mutual TLS.\n\n"
     "  authority [NAME]        create a certificate authority (CA)\n"
     "  node NAME               create a key and certificate for a node\n"
     "  user NAME               create a key and certificate for a user\n"
     "  request node|user NAME  create a key and print a signing request\n"
     "  sign [FILE]             sign a request and print the certificate\n"
     "  install [FILE]          install a signed certificate next to its key\n"
     "  renew [NODE]            renew a node's certificate, or your own\n"
     "  revoke node|user NAME   revoke all certificates of a node or user\n"
     "  revoke [FILE]           revoke the certificate in a file\n"
     "  rotate [KEY...]         replace the CA of a cluster from init\n"
     "  show [FILE...]          show certificates and signing requests\n\n"
     "By default, a node's files are in /etc/raftkv/NAME, and yours are in $RAFTKV_TLS or "
     "~/.config/raftkv. Only renew, revoke and rotate replace existing files without --force.\n\n"
     "If your certificate is from init or an invitation, renew asks the cluster; with --follow it "
     "keeps running, and does so whenever half of the lifetime is over.\n\n"
     "Run rotate as root on a member. It waits for all members and users, and can be repeated; "
     "--force goes on without them. After a theft, add --stolen: you then confirm each member's "
     "KEY, and invite all users again.",
     OPTIONS(OPTION_ADDRESS, OPTION_AUTHORITY, OPTION_DAYS, OPTION_DIRECTORY, OPTION_FORCE,
             OPTION_FOLLOW, OPTION_STOLEN, OPTION_YES, OPTION_NODE_NAME),
     1, INT_MAX, run_certificate, GROUP_ACCESS,
     "raftkvctl certificate authority\n"
     "raftkvctl certificate node db1 --address=db1.example\n"
     "raftkvctl certificate request user alice > alice.csr\n"
     "raftkvctl certificate sign alice.csr > alice.crt\n"
     "raftkvctl certificate install alice.crt"},
    {"member", "ACTION [ARGUMENT...]", "Add, remove or list members",
     "The actions are:\n\n"
     "  add NAME PEER-ADDRESS  Add a running node, and wait until it has caught up and votes\n"
     "  remove NAME            Remove a member, unless too few of the other voters respond\n"
     "  list [MEMBER]          List the members and the configuration index\n\n"
     "To set up a new machine, use invite and join instead of add. The actions are also available "
     "as add-voter, add-nonvoter, remove-server and members, whose help has the details.",
     OPTIONS(OPTION_NONVOTER, OPTION_EXPECTED_INDEX, OPTION_FORCE, OPTION_STALE, OPTION_PENDING), 1,
     INT_MAX, run_member, GROUP_MEMBERS,
     "raftkvctl member add db2 db2.example:4712\n"
     "raftkvctl member list\n"
     "raftkvctl member remove db2"},
    {"members", "[MEMBER]", "List the members",
     "Lists the committed membership and its configuration index, for use with --expected-index. "
     "MEMBER selects one member by name or by ID (hexadecimal, or decimal as on D-Bus).",
     OPTIONS(OPTION_STALE, OPTION_PENDING), 0, 1, run_members, GROUP_MEMBERS,
     "raftkvctl members\n"
     "raftkvctl members --pending"},
    {"add-voter", "NAME PEER-ADDRESS", "Add a node to the cluster as a voter",
     "Connects to PEER-ADDRESS (HOST:PORT), verifies that the node there is NAME, and adds it as a "
     "non-voter. Returns when the node has caught up and has been promoted to voter.",
     OPTIONS(OPTION_EXPECTED_INDEX), 2, 2, run_exchange, GROUP_MEMBERS,
     "raftkvctl add-voter db2 db2.example:4712\n"
     "raftkvctl add-voter db2 db2.example:4712 --timeout=30min  # with much data"},
    {"add-nonvoter", "NAME PEER-ADDRESS", "Add a node to the cluster as a non-voter",
     "Connects to PEER-ADDRESS (HOST:PORT), verifies that the node there is NAME, and adds it as a "
     "non-voter, which replicates the data but does not count towards a majority. Does not wait "
     "for the node to catch up. Use add-voter to promote it.",
     OPTIONS(OPTION_EXPECTED_INDEX), 2, 2, run_exchange, GROUP_MEMBERS,
     "raftkvctl add-nonvoter db4 db4.example:4712"},
    {"accept", "NAME", "Accept a request to join the cluster",
     "Adds a node that is waiting to join (see \"member list --pending\"). Works like "
     "\"member add\".",
     OPTIONS(OPTION_NONVOTER, OPTION_EXPECTED_INDEX), 1, 1, run_exchange, GROUP_MEMBERS,
     "raftkvctl accept db2\n"
     "raftkvctl accept db4 --nonvoter"},
    {"reject", "NAME", "Reject a request to join the cluster",
     "Rejects a node that is waiting to join. The current leader stops listing it as pending, but "
     "accept can still add it.",
     NULL, 1, 1, run_exchange, GROUP_MEMBERS, "raftkvctl reject db2"},
    {"remove-server", "NAME", "Remove a member",
     "Removes the member from the cluster. Fails with WouldLoseQuorum unless a majority of the "
     "remaining voters responds. --force starts the removal anyway; it and all writes are then "
     "blocked until enough voters return. If they never do, the cluster is lost.",
     OPTIONS(OPTION_EXPECTED_INDEX, OPTION_FORCE), 1, 1, run_exchange, GROUP_MEMBERS,
     "raftkvctl remove-server db2"},
    {"demote-voter", "NAME", "Demote a voter to a non-voter",
     "Demotes the voter to a non-voter, which replicates the data but does not count towards a "
     "majority. The WouldLoseQuorum check and --force work as for \"member remove\".",
     OPTIONS(OPTION_EXPECTED_INDEX, OPTION_FORCE), 1, 1, run_exchange, GROUP_MEMBERS,
     "raftkvctl demote-voter db2"},
    {"transfer-leadership", "[NAME]", "Transfer leadership to another voter",
     "Transfers leadership to NAME, or to the most up-to-date voter, and returns when the new "
     "leader is known. If the voter does not catch up in time, the command fails with Timeout and "
     "the leader stays the same.",
     NULL, 0, 1, run_exchange, GROUP_MEMBERS,
     "raftkvctl transfer-leadership\n"
     "raftkvctl transfer-leadership db2"},
    {"status", "", "Show the state of every member",
     "Shows each member's role, state, term and revision, how far it lags behind the highest "
     "commit index, and whether it responds. A second table shows snapshot transfers in progress. "
     "A lost majority is reported on standard error, but the exit status is still 0; use health in "
     "scripts.",
     NULL, 0, 0, run_exchange, GROUP_MONITORING,
     "raftkvctl status\n"
     "raftkvctl --endpoints=db1.example:4711 status --output=json"},
    {"health", "", "Check whether a majority follows a leader",
     "Exits with 0, and prints \"healthy\": true in JSON, if a majority of the voters follows a "
     "leader. Otherwise exits with the status of the error. Status 0 does not mean that writes "
     "succeed: disks may be full or hang. A monitor should read \"state\" from --output=json "
     "(healthy, degraded, unavailable or unknown), and a load balancer should use /readyz. "
     "The default timeout is 5 seconds. With --strict, also fails with "
     "Unavailable unless it is safe to stop a member: the cluster must be healthy, and tolerate "
     "the failure of a voter.",
     OPTIONS(OPTION_STRICT), 0, 0, run_health, GROUP_MONITORING,
     "raftkvctl health\n"
     "raftkvctl health --strict  # before you stop a member"},
    {"stats", "", "Show the statistics of a node",
     "Shows the node's statistics since it started: Raft, log, state, snapshots, requests and "
     "connections. Over D-Bus, units and descriptions are omitted; see org.raftkv1(5).",
     NULL, 0, 0, run_exchange, GROUP_MONITORING, "raftkvctl stats"},
    {"metrics", "", "Print the metrics of a node",
     "Prints the node's metrics in the Prometheus text format, as served at /metrics. Works "
     "without "
     "ListenMetrics= and without a leader.",
     NULL, 0, 0, run_metrics, GROUP_MONITORING, "raftkvctl metrics | grep raftkv_alarm"},
    {"clients", "", "List the client connections of a node",
     "Lists the node's TCP, etcd and D-Bus connections with their user, request rate, bytes, "
     "watches and leases, busiest first. For administrators. The default limit is 1000.",
     OPTIONS(OPTION_LIMIT), 0, 0, run_clients, GROUP_MONITORING, "raftkvctl clients --limit=10"},
    {"usage", "[PREFIX]", "Show which prefixes take the most space",
     "Adds up the keys that start with PREFIX, and their history, in groups that end at the next "
     "separator, like du. Shows the 50 largest groups, or up to 1000 with --limit, and the total. "
     "Sizes are those of keys and values, not of files.",
     OPTIONS(OPTION_DEPTH, OPTION_SEPARATOR, OPTION_LIMIT, OPTION_STALE), 0, 1, run_usage,
     GROUP_MONITORING,
     "raftkvctl usage\n"
     "raftkvctl usage app/ --depth=2"},
    {"verify-leader", "", "Confirm which node is the leader",
     "Asks the leader to confirm its leadership with a majority of the voters, and prints its name "
     "and term.",
     NULL, 0, 0, run_exchange, GROUP_MONITORING, "raftkvctl verify-leader"},
    {"backup", "FILE", "Save a backup to a file",
     "Writes a consistent copy of all data to FILE, or to standard output for \"-\", while writes "
     "continue. The backup holds every write that was acknowledged before the command started. "
     "Without a leader it holds what the node has, and a warning is printed. FILE is replaced only "
     "by a complete backup, and only its owner can read it. --timeout= applies to each step, not "
     "to the whole backup. To restore it, use \"raftkvd --restore\". With --keep, a leader is "
     "required, and the oldest backups are removed after the new one has been verified.",
     OPTIONS(OPTION_KEEP, OPTION_REQUIRE_LEADER, OPTION_STALE), 1, 1, run_backup, GROUP_BACKUP,
     "raftkvctl backup saved.raftkv\n"
     "raftkvctl backup --keep=7 /var/backups/shop"},
    {"archive", "DIRECTORY", "Keep every change in a directory",
     "Saves a base backup and then every change of keys, leases, users and roles, at most two "
     "seconds after it was made, until it is stopped. It waits while there is no leader or no disk "
     "space. If it has missed changes, it records the gap and takes a new base. To restore any "
     "point, use \"raftkvd --restore=DIRECTORY --until\".",
     OPTIONS(OPTION_RETENTION, OPTION_BASE_INTERVAL), 1, 1, run_archive, GROUP_BACKUP,
     "raftkvctl archive /var/backups/shop.archive\n"
     "raftkvctl archive --retention=30d --base-interval=6h /var/backups/shop.archive"},
    {"check", "PATH", "Verify a backup or an archive",
     "Verifies the backup in PATH, or on standard input for \"-\", and shows what it holds and "
     "when it was taken. PATH may also be a snapshot of etcd. For the directory of an archive, "
     "lists the spans that can be restored. Needs no node. Damage fails with InvalidArgument.",
     NULL, 1, 1, run_check, GROUP_BACKUP, "raftkvctl check saved.raftkv"},
    {"backup-etcd", "URL FILE", "Save a running etcd as a backup",
     "Copies all keys of the etcd at URL, with their revisions, versions and leases, into a backup "
     "for \"raftkvd --restore\". Verifies the copy, reports whether etcd was written to meanwhile, "
     "and prints the commands that create its users and roles. --user, --password-file, --cacert, "
     "--cert and --key are for etcd. Needs no node, and does not change etcd.",
     NULL, 2, 2, run_backup_etcd, GROUP_BACKUP,
     "raftkvctl backup-etcd http://etcd1.example:2379 etcd.raftkv\n"
     "raftkvctl backup-etcd https://etcd1.example:2379 etcd.raftkv --cacert=ca.crt"},
    {"verify", "", "Compare the data of all members",
     "Compares the keys, users and roles of all members at one revision while they serve. A member "
     "that differs gets the alarm data-differs, and one that agrees loses it. The exit status is 6 "
     "if a member differs, and otherwise 7 if one could not be checked.",
     NULL, 0, 0, run_verify, GROUP_MAINTENANCE, "raftkvctl verify"},
    {"snapshot", "", "Compact the log of a node",
     "Compacts the node's log, keeping the last TrailingEntries= entries. This does not create a "
     "backup. Prints the index of the snapshot and the time taken. Nodes also take "
     "snapshots automatically.",
     NULL, 0, 0, run_exchange, GROUP_MAINTENANCE,
     "raftkvctl --endpoints=db2.example:4711 snapshot"},
    {"barrier", "", "Wait until all earlier writes are applied",
     "Appends an empty log entry, waits until the leader has applied it, and prints its index.",
     NULL, 0, 0, run_exchange, GROUP_MAINTENANCE, "raftkvctl barrier"},
    {"operations", "", "List long-running operations",
     "Lists the node's membership changes, leadership transfers, snapshots and backups that are "
     "running or finished in the last 5 minutes. Each has a token for use with await and cancel.",
     NULL, 0, 0, run_exchange, GROUP_MAINTENANCE, "raftkvctl operations"},
    {"await", "TOKEN", "Wait for an operation to finish",
     "Waits for an operation on the node to finish, and reports the same result or error as the "
     "command that started it. For a backup, reports only that it was read completely.",
     NULL, 1, 1, run_exchange, GROUP_MAINTENANCE,
     "raftkvctl await 00003f9a1c2b7d40 --timeout=10min"},
    {"cancel", "TOKEN", "Cancel an operation",
     "Reports the operation as cancelled to all clients that wait for it. A backup is aborted, and "
     "an operation that is still waiting for a leader is dropped. Other work that has started "
     "continues; use \"member remove\" to undo the addition of a member.",
     NULL, 1, 1, run_exchange, GROUP_MAINTENANCE, "raftkvctl cancel 00003f9a1c2b7d40"},
    {"help", "[COMMAND]", "Show help",
     "Lists the commands and global options, or describes one command.", NULL, 0, 1, NULL,
     GROUP_MAINTENANCE, "raftkvctl help put"},
    {0},
};
