/*
 * The options of raftkvctl, in the order of the help. To expand the table, define OPTION() and
 * include this file. A row has:
 *
 *   - the option's enum option_id, by which the table of commands accepts it;
 *   - the type and name of its field in struct arguments. Without the option, the field is zero,
 *     unless command_arguments_parse() sets a default;
 *   - the function in options.c that parses the value into the field;
 *   - a struct command_option: the name, the placeholder for the value, the help, and flags.
 *     The shells complete the placeholders PATH, FILE and DIR with file names.
 */

/* ---- global options: all before OPTION_FILE ---- */

OPTION(OPTION_CLUSTER, const char *, cluster, parse_path, "cluster", "NAME",
       "Use the cluster that you have joined under this name (default: $RAFTKV_CLUSTER)",
       .exact = true)
OPTION(OPTION_ENDPOINTS, char *, endpoints, parse_endpoints, "endpoints", "HOST:PORT,...",
       "Nodes to connect to, in order (default: $RAFTKV_ENDPOINTS, the configuration, the node of "
       "this machine, or " ENDPOINT_DEFAULT ")",
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_BUS, const char *, bus, parse_text, "bus", "BUS",
       "Connect to a local node over D-Bus: system, session or a bus address",
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_NODE, const char *, node, parse_text, "node", "NAME", "Name of the node on D-Bus",
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_OUTPUT, bool, json, parse_output, "output", "FORMAT",
       "Output format: table (default) or json; short form: -o", .repeat = REPEAT_OVERRIDES,
       .letter = 'o')
OPTION(OPTION_TIMEOUT, uint32_t, timeout_ms, parse_timeout, "timeout", "SECONDS",
       "Time limit, in seconds or with a unit such as 500ms (default: 20)",
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_USER, const char *, user, parse_text, "user", "NAME",
       "Log in as this user (default: $RAFTKV_USER)", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_PASSWORD_FILE, const char *, password_file, parse_text, "password-file", "PATH",
       "Read the login password from this file (default: $RAFTKV_PASSWORD_FILE, or prompt)",
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_CACERT, const char *, cacert, parse_path, "cacert", "PATH",
       "Use TLS with these CAs, as etcdctl does (default: $RAFTKV_CACERT)", .exact = true)
OPTION(OPTION_CERT, const char *, cert, parse_path, "cert", "PATH",
       "Present this certificate (default: $RAFTKV_CERT)", .exact = true)
OPTION(OPTION_KEY, const char *, key, parse_path, "key", "PATH",
       "Private key of that certificate (default: $RAFTKV_KEY_FILE)", .exact = true)
OPTION(OPTION_CONFIG, const char *, config, parse_path, "config", "FILE",
       "Read this configuration, or none (default: $RAFTKV_CONFIG, or /etc/raftkv/client.conf and "
       "~/.config/raftkv/client.conf)",
       .exact = true, .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_NO_PAGER, bool, no_pager, parse_flag, "no-pager", NULL,
       "Do not send long output through a pager", .exact = true)
OPTION(OPTION_NO_ASK_PASSWORD, bool, no_ask_password, parse_flag, "no-ask-password", NULL,
       "Fail instead of prompting for the login password, also through polkit", .exact = true)
OPTION(OPTION_HELP, bool, help, parse_flag, "help", NULL, "Show this help", .letter = 'h')
OPTION(OPTION_VERSION, bool, version, parse_flag, "version", NULL, "Show the version")

/* ---- input and output ---- */

OPTION(OPTION_FILE, const char *, file, parse_text, "file", "PATH", "Read the input from this file")
OPTION(OPTION_RAW, bool, raw, parse_flag, "raw", NULL,
       "Print the value without escapes or a trailing newline")
OPTION(OPTION_STALE, bool, stale, parse_flag, "stale", NULL,
       "Read the node's local state, which may be out of date")
OPTION(OPTION_FROM, const char *, from, parse_text, "from", "KEY",
       "Start of the key range (inclusive)")
OPTION(OPTION_LIMIT, uint64_t, limit, parse_number, "limit", "NUMBER",
       "Show at most this many results", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_KEYS_ONLY, bool, keys_only, parse_flag, "keys-only", NULL, "Omit the values")
OPTION(OPTION_FULL, bool, full, parse_flag, "full", NULL,
       "Do not shorten long values on a terminal", .exact = true)

/* ---- members ---- */

OPTION(OPTION_EXPECTED_INDEX, uint64_t, expected_index, parse_number, "expected-index", "INDEX",
       "Only if this is the current configuration index (see member list)")
OPTION(OPTION_FORCE, bool, force, parse_flag, "force", NULL,
       "Skip the quorum check or another safety check, or replace existing files")
OPTION(OPTION_PENDING, bool, pending, parse_flag, "pending", NULL,
       "List the nodes that are waiting to join")
OPTION(OPTION_NONVOTER, bool, nonvoter, parse_flag, "nonvoter", NULL, "Add the node as a non-voter")

/* ---- backups and health ---- */

OPTION(OPTION_REQUIRE_LEADER, bool, require_leader, parse_flag, "require-leader", NULL,
       "Fail if there is no leader (the default)")
OPTION(OPTION_KEEP, uint64_t, keep, parse_number, "keep", "NUMBER",
       "Treat FILE as a directory, and keep this many backups in it", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_RETENTION, uint64_t, retention_ms, parse_span, "retention", "TIME",
       "Keep what is needed to restore this far back (default: 7d)", .exact = true,
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_BASE_INTERVAL, uint64_t, base_interval_ms, parse_span, "base-interval", "TIME",
       "Take a new base this often (default: 1d)", .exact = true, .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_STRICT, bool, strict, parse_flag, "strict", NULL,
       "Also fail unless it is safe to stop a member")

/* ---- writing and selecting keys ---- */

OPTION(OPTION_IF_ABSENT, bool, if_absent, parse_flag, "if-absent", NULL,
       "Only if the key does not exist")
OPTION(OPTION_IF_REVISION, uint64_t, if_revision, parse_if_revision, "if-revision", "REVISION",
       "Only if the key was last modified at this revision")
OPTION(OPTION_IF_VALUE, const char *, if_value, parse_text, "if-value", "VALUE",
       "Only if the key has this value")
OPTION(OPTION_PREVIOUS, bool, previous, parse_flag, "previous", NULL,
       "Also show the previous value")
OPTION(OPTION_PREFIX, const char *, prefix, parse_text, "prefix", "PREFIX",
       "Select all keys that start with this prefix")
OPTION(OPTION_TO, const char *, to, parse_text, "to", "KEY", "End of the key range (exclusive)")
OPTION(OPTION_REVERSE, bool, reverse, parse_flag, "reverse", NULL, "List in descending order")
OPTION(OPTION_LIST_DEPTH, uint64_t, list_depth, parse_number, "depth", "NUMBER",
       "Show this many levels, with folders in place of deeper keys", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_COUNT_KEYS, bool, count, parse_flag, "count", NULL, "Print only the number of keys")
OPTION(OPTION_MIN_REVISION, uint64_t, min_revision, parse_number, "min-revision", "REVISION",
       "Wait until the node has applied this revision", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_REVISION, struct point, read_at, parse_point, "revision", "REVISION|TIME",
       "Read the data as it was at this revision or time", .exact = true,
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_CONSISTENT, bool, consistent, parse_flag, "consistent", NULL,
       "Read all pages at one revision (the default)", .exact = true)
OPTION(OPTION_SHOW_TIME, bool, show_time, parse_flag, "show-time", NULL,
       "Show the times, also in a pipe", .exact = true)

/* ---- diff, revert and import ---- */

OPTION(OPTION_MATCH, struct word_list, match, add_word, "match", "PATTERN",
       "Select keys that match this shell pattern; * also matches /", .repeat = REPEAT_ADDS)
OPTION(OPTION_EXCLUDE, struct word_list, exclude, add_word, "exclude", "PATTERN",
       "Leave out keys that match this pattern", .repeat = REPEAT_ADDS)
OPTION(OPTION_FROM_POINT, struct point, from_point, parse_point, "from", "POINT",
       "Revision or time of the old state")
OPTION(OPTION_TO_POINT, struct point, to_point, parse_point, "to", "POINT",
       "Revision or time of the resulting state")
OPTION(OPTION_SOURCE, const char *, source, parse_path, "source", "PATH",
       "Read the old keys from this backup, archive or JSON export, not the history")
OPTION(OPTION_SOURCE_CLUSTER, const char *, source_cluster, parse_path, "source-cluster", "NAME",
       "Read the keys from this other cluster, which has a name as for --cluster", .exact = true)
OPTION(OPTION_ONLY_DELETED, bool, only_deleted, parse_flag, "only-deleted", NULL,
       "Only restore keys that are missing")
OPTION(OPTION_UNTIL, struct point, until, parse_point, "until", "POINT",
       "Read an archive or another cluster at this revision or time")
OPTION(OPTION_KEEP_EXISTING, bool, keep_existing, parse_flag, "keep-existing", NULL,
       "Do not overwrite keys that exist")
OPTION(OPTION_DRY_RUN, bool, dry_run, parse_flag, "dry-run", NULL,
       "List what would change, and write nothing")
OPTION(OPTION_YES, bool, yes, parse_flag, "yes", NULL, "Do not ask for confirmation")
OPTION(OPTION_SKIP, uint64_t, skip, parse_number, "skip", "NUMBER",
       "Skip this many keys at the start of the input", .repeat = REPEAT_OVERRIDES)

/* ---- usage, watch, push and pull ---- */

OPTION(OPTION_DEPTH, uint64_t, depth, parse_number, "depth", "NUMBER",
       "Group this many levels deep (default: 1)", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_SEPARATOR, const char *, separator, parse_text, "separator", "CHAR",
       "Character between levels (default: /)", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_FROM_REVISION, struct point, watch_from, parse_point, "from-revision",
       "REVISION|TIME", "Start with the changes made at this revision or time",
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_INITIAL, bool, initial, parse_flag, "initial", NULL,
       "Also run the command once at the start", .exact = true)
OPTION(OPTION_BATCH, uint64_t, batch_ms, parse_ttl, "batch", "SECONDS",
       "Collect changes for this long, and run the command once for all", .exact = true,
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_PREPARE, const char *, prepare, parse_text, "prepare", "COMMAND",
       "Check and complete each new version with this shell command", .exact = true)
OPTION(OPTION_PREPARE_IS_RELATIVE, bool, prepare_is_relative, parse_flag, "prepare-is-relative",
       NULL, "That command reads the new files only in its working directory", .exact = true)
OPTION(OPTION_SETTINGS, const char *, settings, parse_path, "unit-settings", "FILE",
       "For raftkv-pull@.service: check its settings, and apply them", .exact = true)
OPTION(OPTION_DIFF, bool, diff, parse_flag, "diff", NULL, "Show the changed lines", .exact = true)
OPTION(OPTION_DEREFERENCE, bool, dereference, parse_flag, "dereference", NULL,
       "Follow symbolic links", .exact = true)

/* ---- rollouts ---- */

OPTION(OPTION_ONE_AT_A_TIME, bool, one_at_a_time, parse_flag, "one-at-a-time", NULL,
       "Take turns with the other machines, and stop at the first failure", .exact = true)
OPTION(OPTION_COMMAND_TIMEOUT, uint64_t, command_timeout_ms, parse_ttl, "command-timeout",
       "SECONDS", "Time limit for COMMAND with --one-at-a-time (default: 90)", .exact = true,
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_WAIT, bool, wait, parse_flag, "wait", NULL,
       "Wait until all running machines have this version", .exact = true)
OPTION(OPTION_RETRY_ROLLOUT, bool, retry_rollout, parse_flag, "retry", NULL,
       "Let the machines try a stopped version again", .exact = true)
OPTION(OPTION_FORGET, const char *, forget, parse_text, "forget", "HOST",
       "Remove this absent machine from the list", .exact = true)

/* ---- proxy ---- */

OPTION(OPTION_LISTEN, const char *, listen, parse_text, "listen", "ADDRESS",
       "A loopback HOST:PORT, or the path of a Unix socket (default: a free port)", .exact = true,
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_PROXY_DIRECTORY, const char *, proxy_directory, parse_path, "directory", "DIR",
       "Use the files that join has written there, and run as their owner", .exact = true)

/* ---- leases, locks and elections ---- */

OPTION(OPTION_LEASE, uint64_t, lease, parse_number, "lease", "ID", "Attach the key to this lease")
OPTION(OPTION_KEY_TTL, uint64_t, key_ttl_ms, parse_ttl, "ttl", "SECONDS",
       "Delete the key after this time, unless the put is repeated", .exact = true,
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_REVERT_TTL, uint64_t, revert_ttl_ms, parse_ttl, "ttl", "SECONDS",
       "Bring back keys whose lease has ended, with this time to live", .exact = true)
OPTION(OPTION_TTL, uint64_t, ttl_ms, parse_ttl, "ttl", "SECONDS",
       "Time to live of the holder's lease (default: 10), or of an invitation (default: 1d)",
       .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_NONBLOCK, bool, nonblock, parse_flag, "nonblock", NULL,
       "Exit with status 5 instead of waiting")
OPTION(OPTION_KILL_DESCENDANTS, bool, kill_descendants, parse_flag, "kill-descendants", NULL,
       "When the command exits, kill all that it left running", .exact = true)
OPTION(OPTION_RETRY, bool, retry, parse_flag, "retry", NULL,
       "Keep waiting through an outage of the cluster, however long", .exact = true)
OPTION(OPTION_FORWARD_RELOAD, bool, forward_reload, parse_flag, "forward-reload", NULL,
       "Pass SIGHUP, SIGUSR1 and SIGUSR2 only to the command itself", .exact = true)
OPTION(OPTION_GUARD, bool, guard, parse_flag, "guard", NULL,
       "Only stop the unit when its lease runs out, as a second process", .exact = true)
OPTION(OPTION_VALUE, const char *, value, parse_text, "value", "VALUE",
       "Run as a candidate that publishes this value", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_SHOW, bool, show, parse_flag, "show", NULL,
       "Print the value of the elected candidate")
OPTION(OPTION_FOLLOW, bool, follow, parse_flag, "follow", NULL,
       "Keep running, and act on every change")

/* ---- certificates and users ---- */

OPTION(OPTION_ADDRESS, char *, addresses, add_to_list, "address", "HOST,...",
       "Host names and IP addresses of the node, in addition to localhost", .repeat = REPEAT_ADDS)
OPTION(OPTION_AUTHORITY, const char *, authority, parse_path, "authority", "DIR",
       "Directory of the CA (default: /etc/raftkv/authority)", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_DAYS, uint64_t, days, parse_number, "days", "NUMBER",
       "Validity period (default: 365, or 3650 for a CA)", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_DIRECTORY, const char *, directory, parse_path, "directory", "DIR",
       "Directory of the key and certificate files", .repeat = REPEAT_OVERRIDES)
OPTION(OPTION_STOLEN, bool, stolen, parse_flag, "stolen", NULL,
       "Accept no certificate of the old CA as proof of identity", .exact = true)
OPTION(OPTION_ACCOUNT, uint32_t, account, parse_account, "account", "ID",
       "Unix user ID that identifies the user on D-Bus")

/* ---- init, invite and join ---- */

OPTION(OPTION_NODE_NAME, const char *, name, parse_text, "name", "NAME",
       "Name of the node (default: the host name)")
OPTION(OPTION_PORT, uint16_t, port, parse_port, "port", "PORT",
       "Port for clients; the next one is for peers (default: 4711)")
OPTION(OPTION_ETCD_PORT, uint16_t, etcd_port, parse_port, "etcd-port", "PORT",
       "Serve etcd's API on this port, such as 2379")
OPTION(OPTION_METRICS_PORT, uint16_t, metrics_port, parse_port, "metrics-port", "PORT",
       "Serve metrics and probes on this port, without TLS")
OPTION(OPTION_LIFETIME, uint64_t, lifetime_ms, parse_ttl, "lifetime", "TIME",
       "Validity period of the cluster's certificates (default: 365d)")
OPTION(OPTION_RESTORE, const char *, restore, parse_path, "restore", "PATH",
       "Start with the data of this backup or archive", .exact = true)
OPTION(OPTION_RESTORE_UNTIL, struct point, restore_until, parse_point, "until", "POINT",
       "Restore an archive as of this revision or time", .exact = true)
OPTION(OPTION_RESTORE_MINIMUM, uint64_t, restore_minimum, parse_number, "min-revision", "N",
       "Make the restored cluster's new revisions higher than this", .exact = true)
OPTION(OPTION_CONTINUE_REVISIONS, bool, continue_revisions, parse_flag, "continue-revisions", NULL,
       "Start just above the revision of the restored data", .exact = true)
OPTION(OPTION_REPLACE, bool, replace, parse_flag, "replace", NULL,
       "Replace the original cluster, so that clients refuse it", .exact = true)
OPTION(OPTION_COPY, bool, copy, parse_flag, "copy", NULL,
       "Create a copy beside the original cluster, as for staging", .exact = true)
OPTION(OPTION_REHEARSE, bool, rehearse, parse_flag, "rehearse", NULL,
       "Create a temporary copy, to test the restore", .exact = true)
OPTION(OPTION_SAVED_AUTHORITY, const char *, saved_authority, parse_path, "authority", "DIR",
       "Saved copy of the old cluster's /etc/raftkv/authority", .exact = true)
OPTION(OPTION_INVITEE, const char *, invitee, parse_text, "user", "NAME",
       "Invite this user or application, not a node")
OPTION(OPTION_ROLE, char *, roles, add_to_list, "role", "ROLE,...",
       "Replace the user's roles with these", .repeat = REPEAT_ADDS)

#undef OPTION
