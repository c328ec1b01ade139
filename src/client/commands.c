#include "client/commands.h"

#include <limits.h>

#define OPTIONS_OF_LIST                                                                        \
    (OPTION_BIT(OPTION_FROM) | OPTION_BIT(OPTION_TO) | OPTION_BIT(OPTION_REVERSE) |            \
     OPTION_BIT(OPTION_LIMIT) | OPTION_BIT(OPTION_KEYS_ONLY) | OPTION_BIT(OPTION_COUNT_KEYS) | \
     OPTION_BIT(OPTION_STALE) | OPTION_BIT(OPTION_MIN_REVISION))

const struct command commands[] = {
    {"put", "KEY VALUE", "Set a key",
     "Sets the key. Answered once a majority of the voters has it on disk. With VALUE \"-\" the "
     "value is read from standard input. An argument that begins with \"-\" goes behind \"--\". "
     "With one of the --if options it is CompareFailed, and nothing happens, when that does not "
     "hold.",
     OPTION_BIT(OPTION_FILE) | OPTION_BIT(OPTION_IF_ABSENT) | OPTION_BIT(OPTION_IF_REVISION) |
         OPTION_BIT(OPTION_IF_VALUE) | OPTION_BIT(OPTION_PREVIOUS) | OPTION_BIT(OPTION_LEASE),
     1, 2, run_put},
    {"get", "[KEY]", "Print the value of a key",
     "Prints the value alone and a newline. On a terminal a value that is not text is shown with "
     "escapes. With --prefix= instead of KEY it does what list does, and takes its options.",
     OPTION_BIT(OPTION_RAW) | OPTION_BIT(OPTION_PREFIX) | OPTIONS_OF_LIST, 0, 1, run_get},
    {"delete", "[KEY]", "Delete a key, or a range of keys",
     "Deletes the key. It is no error when there is none. Instead of KEY, --prefix= deletes all "
     "keys that begin with it, and --from= with --to= those of a range, all at once; it prints how "
     "many there were.",
     OPTION_BIT(OPTION_IF_REVISION) | OPTION_BIT(OPTION_PREVIOUS) | OPTION_BIT(OPTION_PREFIX) |
         OPTION_BIT(OPTION_FROM) | OPTION_BIT(OPTION_TO),
     0, 1, run_delete},
    {"list", "[PREFIX]", "List keys with their values",
     "Lists the keys that begin with PREFIX, or all, in byte order. Later pages of a long list may "
     "show later writes than earlier ones. With --keys-only into a pipe it prints one key a line, "
     "with escapes where a key is not text.",
     OPTIONS_OF_LIST, 0, 1, run_list},
    {"txn", "", "Carry out several operations at once, if compares hold",
     "Reads compares and operations from standard input, a line each, and carries all operations "
     "out, or none:\n\n"
     "  if KEY exists|absent\n"
     "  if KEY value|version|create_revision|modify_revision =|!=|<|> VALUE\n"
     "  put KEY VALUE [--previous] [--lease=ID]\n"
     "  get KEY\n"
     "  delete KEY [--previous], or with --prefix=, or --from= and --to=\n"
     "  list [PREFIX] [--from=KEY] [--to=KEY] [--reverse] [--limit=NUMBER] [--keys-only] "
     "[--count]\n"
     "  otherwise\n\n"
     "What follows the line \"otherwise\" is carried out when a compare does not hold, and the "
     "exit "
     "status is 3 then. A word with spaces stands between \". raftkvctl(1) has the JSON form, too.",
     OPTION_BIT(OPTION_FILE), 0, 0, run_transaction},
    {"import", "FILE", "Write the keys of a list",
     "Writes the keys and values that list --output=json has printed into FILE, or for \"-\" those "
     "from standard input. Keys that are there get the value of the list; others stay. Keys that "
     "have a lease in the list are left out. A file is checked to its end before anything is "
     "written. When it ends too early, it says how many keys are written, and --skip= goes on "
     "behind them.",
     OPTION_BIT(OPTION_SKIP), 1, 1, run_import},
    {"watch", "[KEY...] [-- COMMAND...]", "Follow the changes of keys",
     "Prints a line for each change of the keys, or of those that --prefix=, --from= and --to= "
     "give, as soon as it comes: revision, put or delete, key and value, with tabs between them. "
     "It "
     "goes on at another endpoint when a node fails, without losing or repeating a change, until "
     "it "
     "gets SIGINT or SIGTERM, or nobody reads its output.\n\n"
     "With a command it runs that for each change in turn, with RAFTKV_EVENT, RAFTKV_KEY, "
     "RAFTKV_VALUE and RAFTKV_REVISION in its environment, and the value on its standard input.",
     OPTION_BIT(OPTION_PREFIX) | OPTION_BIT(OPTION_FROM) | OPTION_BIT(OPTION_TO) |
         OPTION_BIT(OPTION_FROM_REVISION) | OPTION_BIT(OPTION_PREVIOUS) |
         OPTION_BIT(OPTION_KEYS_ONLY),
     0, INT_MAX, run_watch},
    {"lease", "ACTION [SECONDS|ID]", "Grant, renew, end or show leases",
     "A lease lives as long as it is renewed within its time to live. Keys that were put with it "
     "are deleted when it ends.\n\n"
     "  grant SECONDS  grant one, and print its id\n"
     "  renew ID       give it its whole time again\n"
     "  revoke ID      end it now\n"
     "  show ID        show it, with its keys\n"
     "  list           show all",
     0, 1, 2, run_lease},
    {"user", "ACTION [ARGUMENT...]", "Make, change and show users",
     "From the first role on a request needs a user, and one of his roles has to allow it.\n\n"
     "  set NAME [ROLE...]  make a user, or replace his roles and his account\n"
     "  password NAME       give him a password, from the terminal or --file=\n"
     "  token NAME          give him a random one, for a program, and print it\n"
     "  remove NAME         remove him\n"
     "  list                show all",
     OPTION_BIT(OPTION_ACCOUNT) | OPTION_BIT(OPTION_FILE), 1, INT_MAX, run_user},
    {"role", "ACTION [ARGUMENT...]", "Make, change and show roles",
     "A role has permissions: read:PREFIX, write:PREFIX and read-write:PREFIX for the keys that "
     "begin so (all, when the prefix is empty), and administer for everything.\n\n"
     "  set NAME PERMISSION...  make a role, or replace its permissions\n"
     "  remove NAME             remove it; without any everyone may do everything\n"
     "  list                    show all",
     0, 1, INT_MAX, run_role},
    {"whoami", "", "Show who you are for a node",
     "Shows the user that the node takes you for, his roles, and whether he may do everything.", 0,
     0, 0, run_exchange},
    {"lock", "NAME -- COMMAND...", "Run a command while holding a lock",
     "Waits until nobody else has the lock NAME, and runs the command. Ends with its exit status, "
     "and with 4 when the lock was lost: then the command was ended before anybody else could get "
     "it; and with 5 when the lock was not free within --timeout=. Without that it waits as long "
     "as it takes.\n\n"
     "The command has RAFTKV_LOCK_TOKEN in its environment, a number that is higher each time the "
     "lock changes hands, and RAFTKV_LOCK_NAME and RAFTKV_LOCK_KEY. \"raftkvctl list "
     "locks/NAME/\" shows who has the lock, and who waits.",
     OPTION_BIT(OPTION_TTL), 1, INT_MAX, run_lock},
    {"elect", "NAME [-- COMMAND...]", "Elect one of several, and show who it is",
     "With --value= it is a candidate: it waits until it is elected, and runs the command as lock "
     "does, or stays elected until it gets a signal. With --show it prints the value of who is "
     "elected, with --follow a line for that and for each new one.",
     OPTION_BIT(OPTION_VALUE) | OPTION_BIT(OPTION_TTL) | OPTION_BIT(OPTION_SHOW) |
         OPTION_BIT(OPTION_FOLLOW),
     1, INT_MAX, run_elect},
    {"status", "", "Show the state of every member",
     "Shows every member: role, state, term, revision, how far it lags behind the highest commit "
     "index, and whether it answers. While states are sent from one member to another, a second "
     "table shows how far each has come. When too few voters answer for a majority it says so on "
     "standard error, and still ends with 0: health has a status for it.",
     0, 0, 0, run_exchange},
    {"health", "", "Say whether the cluster works",
     "For scripts and load balancers: ends with 0 when a majority of the voters follows a leader, "
     "so "
     "that reads and writes are answered, and else with the status of the error. Waits 5 s, unless "
     "--timeout= is given.",
     0, 0, 0, run_health},
    {"members", "[MEMBER]", "Show the membership",
     "Shows the committed membership with the configuration index, which --expected-index= of the "
     "commands that change it takes; with MEMBER only this one, by its name or its id, which may "
     "be "
     "hexadecimal as here, or decimal as on D-Bus. With --pending the nodes that ask to join, and "
     "wait to be "
     "accepted.",
     OPTION_BIT(OPTION_STALE) | OPTION_BIT(OPTION_PENDING), 0, 1, run_members},
    {"add-voter", "NAME PEER-ADDRESS", "Add a node to the cluster as a voter",
     "Contacts the node that listens for peers at PEER-ADDRESS (HOST:PORT), checks that it is "
     "NAME, "
     "adds it as a non-voter, lets it catch up and promotes it. Answered when it is promoted.",
     OPTION_BIT(OPTION_EXPECTED_INDEX), 2, 2, run_exchange},
    {"add-nonvoter", "NAME PEER-ADDRESS", "Add a node to the cluster as a non-voter",
     "Contacts the node that listens for peers at PEER-ADDRESS (HOST:PORT), checks that it is "
     "NAME, "
     "and adds it as a non-voter: it replicates, and does not count in majorities. Answered when "
     "it "
     "is a member; it catches up after that. add-voter makes it a voter.",
     OPTION_BIT(OPTION_EXPECTED_INDEX), 2, 2, run_exchange},
    {"accept", "NAME", "Add a node that asks to join",
     "Adds the node of this name that asks to join (see members --pending) as add-voter does, or "
     "with --nonvoter as add-nonvoter does.",
     OPTION_BIT(OPTION_NONVOTER) | OPTION_BIT(OPTION_EXPECTED_INDEX), 1, 1, run_exchange},
    {"reject", "NAME", "Do not add a node that asks to join",
     "Tells the node of this name that asks to join that it is not added. It is no longer listed "
     "while it goes on asking this leader; accept still adds it.",
     0, 1, 1, run_exchange},
    {"remove-server", "NAME", "Remove a member",
     "Removes the member from the cluster. Refused as WouldLoseQuorum when fewer than a majority "
     "of "
     "the voters that would remain answer. With --force it is begun even so: it is done, and "
     "writes "
     "go on, only when enough of them answer again; if they never do, the cluster is lost.",
     OPTION_BIT(OPTION_EXPECTED_INDEX) | OPTION_BIT(OPTION_FORCE), 1, 1, run_exchange},
    {"demote-voter", "NAME", "Make a voter a non-voter",
     "Makes the voter a non-voter: it goes on replicating, and does not count in majorities. "
     "WouldLoseQuorum and --force are as for remove-server.",
     OPTION_BIT(OPTION_EXPECTED_INDEX) | OPTION_BIT(OPTION_FORCE), 1, 1, run_exchange},
    {"transfer-leadership", "[NAME]", "Hand leadership to another voter",
     "Hands leadership to the named voter, or to the most up-to-date one. Answered when the new "
     "leader is known; Timeout when the voter does not catch up in time: then the old leader "
     "serves "
     "on.",
     0, 0, 1, run_exchange},
    {"stats", "", "Show what a node has counted and measured",
     "Shows the statistics of the asked node since it started: raft, log, state, snapshots, "
     "requests and connections. Over D-Bus their units and meanings are left out; org.raftkv1(5) "
     "lists them.",
     0, 0, 0, run_exchange},
    {"operations", "", "List what takes long on a node",
     "Lists the operations of the asked node: changes of the membership, transfers of leadership, "
     "snapshots and backups that are under way, or ended in the last 5 minutes. Each has a token, "
     "which await and cancel take.",
     0, 0, 0, run_exchange},
    {"await", "TOKEN", "Wait for the end of an operation",
     "Waits until the operation of this token, on the asked node, has ended, and ends as the "
     "command "
     "that began it: it prints the same, or fails with the same error. Of a backup it says that "
     "all "
     "of it was read.",
     0, 1, 1, run_exchange},
    {"cancel", "TOKEN", "Wait for an operation no longer",
     "Whoever waits for the operation is told that it was cancelled. What waited for a leader does "
     "not happen; what was begun goes on: remove-server takes back an addition that is under way. "
     "A backup ends.",
     0, 1, 1, run_exchange},
    {"barrier", "", "Wait until everything proposed before is applied",
     "Writes an entry that does nothing, and waits until the leader has applied it. Prints its "
     "index.",
     0, 0, 0, run_exchange},
    {"verify-leader", "", "Confirm who leads",
     "Has the leader confirm with a majority of the voters that it leads, and prints its name and "
     "the term.",
     0, 0, 0, run_exchange},
    {"snapshot", "", "Compact the log of a node",
     "Flushes the state of the asked node, and drops what of its log the state holds, but for the "
     "trailing entries. A node does so by itself when enough has gathered. Prints the index up to "
     "which the state holds the log, and how long it took.",
     0, 0, 0, run_exchange},
    {"backup", "FILE", "Save the state of a node in a file",
     "Reads the whole state of the asked node at one index, while writes go on, into FILE, or for "
     "\"-\" to standard output. The state of a follower may lag behind: the index is shown, and "
     "everything up to it is in the backup. FILE is replaced when the backup is complete and on "
     "the "
     "disk; only its owner may read it. --timeout= holds for each answer of the node. \"raftkvd "
     "--restore\" makes a new cluster of a backup.",
     0, 1, 1, run_backup},
    {"check", "FILE", "Check a backup",
     "Reads the backup in FILE, or for \"-\" from standard input, to its end, checks every byte of "
     "it, and shows what it holds. Asks no node. A damaged one is InvalidArgument.",
     0, 1, 1, run_check},
    {"certificate", "ACTION [ARGUMENT...]", "Make, renew and show certificates for TLS",
     "Makes what nodes and users need to know each other by mutual TLS. Asks no node.\n\n"
     "  authority [NAME]        make an authority, which signs all others\n"
     "  node NAME               make the key and certificate of a node\n"
     "  user NAME               make those of a user\n"
     "  request node|user NAME  make a key here, and print a request to sign\n"
     "  sign [FILE]             sign a request, and print the certificate\n"
     "  install [FILE]          put that beside its key\n"
     "  renew [NODE]            replace the certificate of a node, or your own, by a new one\n"
     "  show FILE...            show certificates and requests\n\n"
     "Without --directory= the files of a node are in /etc/raftkv/NAME, and your own in "
     "$RAFTKV_TLS or ~/.config/raftkv. Nothing is replaced without --force, but by renew.",
     OPTION_BIT(OPTION_ADDRESS) | OPTION_BIT(OPTION_AUTHORITY) | OPTION_BIT(OPTION_DAYS) |
         OPTION_BIT(OPTION_DIRECTORY) | OPTION_BIT(OPTION_FORCE),
     1, INT_MAX, run_certificate},
    {"help", "[COMMAND]", "Show help", "Shows the help of raftkvctl, or that of one command.", 0, 0,
     1, NULL},
    {0},
};
