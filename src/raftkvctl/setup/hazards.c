#include "raftkvctl/setup/hazards.h"

#include <string.h>

#include "base/memory.h"

#define FINISH \
    "Repeat the one that is named in the first line of {}/unfinished, or delete that file."
#define SEE_STATUS "\"raftkvctl status\" shows its cluster."
#define MOVE "Move it away first."
#define MOVE_FILE "Move it away first. Your own settings can go into /etc/raftkv/{node}.conf.d/."
#define CHOOSE_DIRECTORY \
    "Move it away, or choose a directory for the administrator's with --directory=."
/* Appended to advice that changes other members. On a cloned machine, such advice would change the
 * members of the original cluster. On a replaced one, the name may be that of the replacement. */
#define ON_CLONE " On a clone, run only \"raftkvctl leave --name={node} --force\"."
#define NO_REMOVAL " On a clone, or if a replacement has the same name, do not remove the member."
#define STOP_OTHERS                                                                        \
    "A restore here would split it. Stop the other members first, or rehearse on another " \
    "machine. To bring keys back while it runs, see \"raftkvctl help revert\"." ON_CLONE
#define RETURN                                                                                  \
    "To return to that cluster, run \"raftkvctl member remove {node}\" and \"raftkvctl invite " \
    "{node}\" there, and join again. If it has no majority, run \"raftkvctl recover\" there "   \
    "instead. Do not remove a member that has another machine's address. To create a second "   \
    "cluster, use --force."
#define MISSED_ROTATION                                                                        \
    "If they have replaced the CA without {node}, run \"raftkvctl invite {node}\" there, and " \
    "join again."
#define DISABLE_UNITS \
    "Disable and stop them, and the units that they run. To take them along, use --force."
#define BY_HAND "To replace the CA by hand, see reference/by-hand.md#certificates."
#define KEEP_ONE                                                                                 \
    "To keep that cluster, run \"raftkvctl invite {node}\" there, and \"raftkvctl join --force " \
    "TOKEN\" here. Otherwise stop its nodes, and use --force."

#define REFUSES(command, advice) [SETUP_##command] = {VERDICT_REFUSED, advice}
#define NEEDS_FORCE(command, advice) [SETUP_##command] = {VERDICT_NEEDS_FORCE, advice}
#define OF_FORCE(command) [SETUP_##command] = {VERDICT_OF_FORCE, NULL}
#define WARNS(command) [SETUP_##command] = {VERDICT_WARNS, NULL}
#define ROW(id, name, code, text, ...) [HAZARD_##id] = {name, ERROR_##code, text, {__VA_ARGS__}}

/* scripts/references copies these rows into the manual. It describes each hazard with the row's
 * comment, or with the row's message if there is no comment. */
const struct hazard_row hazard_table[HAZARD_COUNT] = {
    ROW(UNFINISHED, "unfinished", ALREADY_EXISTS, "Another command is not finished with {node}.",
        REFUSES(INIT, FINISH), REFUSES(RESTORE, FINISH), REFUSES(JOIN, FINISH)),
    ROW(NO_NODE, "no-node", NOT_FOUND,
        "/etc/raftkv/{node}.conf does not exist, and /etc/raftkv/{node} has no certificate from "
        "init or join.",
        REFUSES(LEAVE, NULL)),
    /* Neither `init` nor `join` has set up this node, and it has data. */
    ROW(UNMANAGED_DATA, "unmanaged-data", NOT_FOUND, "The node has data.",
        REFUSES(LEAVE, "Use \"raftkvctl member remove {node}\", disable its unit, and move its "
                       "files away. To delete only a user's files, use --directory=." NO_REMOVAL)),
    ROW(UNMANAGED_NODE, "unmanaged-node", NOT_FOUND,
        "/etc/raftkv/{node}.conf was not written by init or join.",
        REFUSES(LEAVE, "To remove that node, use \"raftkvctl member remove {node}\", and "
                       "disable its unit." NO_REMOVAL)),
    /* There is nothing to recover. */
    ROW(NO_DATA, "no-data", NOT_FOUND, "{node} has no data in {}.",
        REFUSES(RECOVER,
                "Use another survivor, or \"raftkvctl init --replace --restore=PATH\" with a "
                "backup." ON_CLONE)),
    ROW(NO_PURPOSE, "no-purpose", INVALID_ARGUMENT,
        "The command does not say whether the restored cluster replaces the original.",
        REFUSES(RESTORE, "Give --replace if the original is lost, --copy for a second cluster, or "
                         "--rehearse to test the backup.")),
    ROW(NOT_SPARE, "not-spare", ALREADY_EXISTS,
        "Node {node} already exists, and is not a rehearsal.",
        REFUSES(RESTORE, "Rehearse on another machine, or with another --name=.")),
    /* The node is a rehearsal, which must end before a real restore. */
    ROW(REHEARSAL, "rehearsal", ALREADY_EXISTS,
        "Node {node} is a rehearsal. Ending it deletes its copy of the data.",
        REFUSES(RESTORE,
                "End the rehearsal first, with \"raftkvctl leave --name={node} --force\"."),
        NEEDS_FORCE(LEAVE, "To end it, use --force.")),
    /* The node has data. `join` refuses only if the node has no configuration from `init` or
     * `join`. */
    ROW(DATA, "data", ALREADY_EXISTS,
        "Node {node} already has data in {}. It may be the last copy, and newer than any backup.",
        REFUSES(INIT, SEE_STATUS), REFUSES(JOIN, SEE_STATUS),
        NEEDS_FORCE(RESTORE, "See \"raftkvctl help recover\". To set it aside and restore, stop "
                             "the other members and use --force." ON_CLONE)),
    /* The data is of a cluster with another CA. */
    ROW(UNRELATED_DATA, "unrelated-data", ALREADY_EXISTS,
        "Node {node} already has data of cluster {}, but the token is for another cluster, with "
        "another CA.",
        NEEDS_FORCE(JOIN, "If init has run on a reinstalled machine, that cluster is empty: invite "
                          "the machine from here instead. To change clusters, use --force, which "
                          "sets this node's data aside.")),
    ROW(SET_UP_BEFORE, "set-up-before", ALREADY_EXISTS,
        "Node {node} was set up before, and has lost its data.",
        REFUSES(INIT,
                "To get it back, remove the member from its cluster and invite it again. To "
                "create a new cluster, run \"raftkvctl leave --force\" first, which deletes "
                "this machine's copy of the CA, and any data that was set aside." NO_REMOVAL)),
    /* The node was configured by hand. */
    ROW(FILE, "file", ALREADY_EXISTS, "/etc/raftkv/{node}.conf already exists.",
        REFUSES(INIT, MOVE_FILE), REFUSES(RESTORE, MOVE_FILE), REFUSES(JOIN, MOVE_FILE)),
    ROW(UNRELATED_FILES, "unrelated-files", ALREADY_EXISTS,
        "/etc/raftkv/{node}.conf already exists, for a cluster with another CA.",
        NEEDS_FORCE(JOIN, "To keep that file and set the node's keys aside, use --force.")),
    /* The node has a key but no configuration. */
    ROW(NODE_KEY, "node-key", ALREADY_EXISTS, "/etc/raftkv/{node} already exists.",
        REFUSES(INIT, MOVE), REFUSES(RESTORE, MOVE), REFUSES(JOIN, MOVE)),
    /* The user's directory has a key. */
    ROW(USER_KEY, "user-key", ALREADY_EXISTS, "{} already has a key or certificate.",
        NEEDS_FORCE(JOIN, "Replace them with --force, or use --directory=. A second cluster, such "
                          "as a staging copy, needs a directory of its own.")),
    ROW(CA_EXISTS, "ca-exists", ALREADY_EXISTS, "/etc/raftkv/authority already exists.",
        REFUSES(INIT, "init creates a new CA, and gives its key to all nodes. Unless a node uses "
                      "that directory, move it away first. If a node was created by mistake, "
                      "delete it with \"raftkvctl leave --name=NAME --force\".")),
    ROW(CA_INCOMPLETE, "ca-incomplete", ALREADY_EXISTS,
        "/etc/raftkv/authority has a CA's key but no ca.crt.",
        REFUSES(RESTORE, "Put that file back, or move the directory away.")),
    /* The machine's CA is not the one of the token or of `--authority=`. */
    ROW(OTHER_CA, "other-ca", ALREADY_EXISTS, "/etc/raftkv/authority holds another CA.",
        REFUSES(RESTORE, "It may have replaced the saved one. Leave out --authority=, or move that "
                         "directory away."),
        NEEDS_FORCE(JOIN, "To set the CA of another cluster aside, use --force.")),
    ROW(CA_IN_USE, "ca-in-use", ALREADY_EXISTS,
        "/etc/raftkv/authority holds the CA of another cluster, which another node of this machine "
        "may need.",
        REFUSES(JOIN, "If node {} was created by mistake, delete it with \"raftkvctl leave "
                      "--name={} --force\". Otherwise use another machine.")),
    ROW(PRIVATE_CA, "private-ca", ALREADY_EXISTS,
        "The CA in /etc/raftkv/authority is not shared with nodes.",
        REFUSES(RESTORE, "To give its key to all nodes, name it with --authority=.")),
    ROW(OTHER_BACKUP, "other-backup", ALREADY_EXISTS,
        "An unfinished run has already restored other data, or has made the other choice between a "
        "replacement and a copy.",
        REFUSES(RESTORE, "To finish it, keep its choice, and name the same backup, or the same "
                         "archive with --until={}. To set that data aside and start again, delete "
                         "/etc/raftkv/{node}/unfinished and use --force.")),
    /* Your certificate is not that of `admin`. */
    ROW(USER_CERTIFICATE, "user-certificate", ALREADY_EXISTS,
        "{} already has a certificate of another user than admin.", REFUSES(INIT, CHOOSE_DIRECTORY),
        REFUSES(RESTORE, CHOOSE_DIRECTORY)),
    /* Your certificate is for another cluster, and `--force` sets it aside. */
    ROW(FOREIGN_CERTIFICATE, "foreign-certificate", ALREADY_EXISTS,
        "{} already has a certificate for another cluster, which --force sets aside.",
        NEEDS_FORCE(INIT, CHOOSE_DIRECTORY), NEEDS_FORCE(RESTORE, CHOOSE_DIRECTORY),
        OF_FORCE(JOIN)),
    ROW(OPEN_PORT, "open-port", INVALID_ARGUMENT,
        "AllowPlain=, ClientCertificates= or an http:// address would let anyone use the cluster "
        "before access control "
        "is on.",
        REFUSES(INIT, "Set them after init has finished."),
        REFUSES(RESTORE, "The backup enforces no roles. Set them after init has finished.")),
    ROW(ONLY_VOTER, "only-voter", WOULD_LOSE_QUORUM,
        "{node} is the only voter, so all keys are lost with it.",
        NEEDS_FORCE(LEAVE, "To delete the cluster, use --force.")),
    ROW(LOST_FILE, "lost-file", UNAVAILABLE,
        "/etc/raftkv/{node}.conf is missing, so {node} cannot leave its cluster.",
        NEEDS_FORCE(LEAVE, "Restore the file, or run \"raftkvctl member remove {node}\" on another "
                           "node, stop this one, and use --force here." ONLY_FORCE)),
    ROW(LOST_DATA, "lost-data", UNAVAILABLE,
        "{node} has lost its data, so it cannot leave its cluster.",
        NEEDS_FORCE(LEAVE, "Run \"raftkvctl member remove {node}\" on another node and use --force "
                           "here." ONLY_FORCE)),
    /* This node does not answer. */
    ROW(NODE_SILENT, "node-silent", UNAVAILABLE,
        "{node} does not answer. Its cluster may be running without it, or may have no other copy "
        "of the data.",
        NEEDS_FORCE(LEAVE, "Start it, or run \"raftkvctl member remove {node}\" on another node "
                           "and use --force here." ONLY_FORCE),
        NEEDS_FORCE(RECOVER, "Start the node, or use --force." ON_CLONE)),
    /* The cluster has a leader, and lists this node. */
    ROW(LEADER, "leader", ALREADY_EXISTS,
        "The cluster has the leader {}, and counts {node} as a member.",
        REFUSES(RESTORE, STOP_OTHERS),
        REFUSES(RECOVER, "It needs no recovery. To replace a lost machine, use \"raftkvctl member "
                         "remove NAME\" and \"raftkvctl invite NAME\"." ON_CLONE)),
    ROW(OUTSIDER, "outsider", UNAVAILABLE,
        "{node} was removed or cannot take part in its cluster, which may be running without it.",
        NEEDS_FORCE(
            RECOVER,
            "Run \"raftkvctl status\" on another member. If no other is left, use --force.")),
    /* Another member was already recovered or restored. */
    ROW(OTHER_CLUSTER, "other-cluster", ALREADY_EXISTS,
        "{} now belongs to another cluster, so there would be two.",
        REFUSES(RESTORE, "If it was recovered or restored, run \"raftkvctl invite {node}\" there, "
                         "and join it. Otherwise stop that node first."),
        NEEDS_FORCE(RECOVER, "If it was recovered, run \"raftkvctl invite {node}\" there, and join "
                             "it. Otherwise use --force.")),
    ROW(MAJORITY, "majority", ALREADY_EXISTS,
        "A majority of the voters is running, so the old cluster of {node} may go on taking "
        "writes.",
        REFUSES(RESTORE, STOP_OTHERS),
        NEEDS_FORCE(JOIN, "The token is for another cluster. To leave one that still has a "
                          "majority, use --force, which sets this node's data aside."),
        NEEDS_FORCE(RECOVER,
                    "See \"raftkvctl status\" for why they have no leader, or use --force.")),
    /* Another survivor has later writes. */
    ROW(NEWER_DATA, "newer-data", COMPARE_FAILED, "{} has newer data than {node}.",
        NEEDS_FORCE(RECOVER, "Run this command there, or use --force to give up those writes.")),
    /* A damaged survivor may have later writes. */
    ROW(NEWER_DAMAGED, "newer-damaged", COMPARE_FAILED,
        "{} may have newer writes than {node}, but its data is damaged.",
        NEEDS_FORCE(RECOVER, "To keep them, stop that node, " SALVAGE(
                                 "{}") " To give them up, use --force.")),
    ROW(DAMAGED, "damaged", COMPARE_FAILED,
        "The data of {node} is damaged or incomplete; see \"raftkvctl status\".",
        NEEDS_FORCE(RECOVER, "Use another survivor, a backup, or --force. To keep what is "
                             "readable, stop the node, " SALVAGE("{node}"))),
    /* There is no space for a copy of the data. */
    ROW(NO_ROOM, "no-room", NO_SPACE, "{} has no room for a copy of its data.",
        NEEDS_FORCE(RECOVER, "Free some space, or use --force to go on without one.")),
    /* Another machine dials the peer port, as after a reinstallation. */
    ROW(CALLED, "called", ALREADY_EXISTS,
        "{} is calling this machine's peer port, so a running cluster probably counts it as a "
        "member.",
        NEEDS_FORCE(INIT, RETURN), NEEDS_FORCE(RESTORE, RETURN)),
    /* A member accepts connections but hangs, or TLS fails, as after a missed rotation. */
    ROW(UNVERIFIED_MEMBER, "unverified-member", ALREADY_EXISTS,
        "These members may be running and have a leader, but they hang, or TLS with them fails: "
        "{}. A wrong clock can cause the latter.",
        REFUSES(RESTORE,
                MISSED_ROTATION " Otherwise stop them first. If they are gone, add --replace."),
        NEEDS_FORCE(RECOVER, MISSED_ROTATION " To create a second cluster, use --force.")),
    /* A survivor has stopped during the recovery, perhaps for one of its own. */
    ROW(VANISHED_MEMBER, "vanished-member", ALREADY_EXISTS,
        "{} has stopped since this recovery began. If it is being recovered too, there would be "
        "two clusters.",
        NEEDS_FORCE(RECOVER, "Recover only one survivor, and let the others join it. To go on with "
                             "this one, use --force.")),
    /* Another cluster already serves the data, and this node is empty or has just been
     * recovered. */
    ROW(SECOND_CLUSTER, "second-cluster", ALREADY_EXISTS,
        "{} is running in another cluster with this data, and {node} would serve as a second one.",
        NEEDS_FORCE(RESTORE, KEEP_ONE), NEEDS_FORCE(RECOVER, KEEP_ONE)),
    /* Other nodes answer, as in a rehearsal. */
    ROW(ORIGINAL_RUNNING, "original-running", ALREADY_EXISTS,
        "The restored data forms a separate cluster, without these nodes that still answer: {}.",
        WARNS(RESTORE), WARNS(RECOVER)),
    /* Singletons or pulls would follow this machine away from a cluster that may still run. */
    ROW(DEPENDENT_UNITS, "dependent-units", ALREADY_EXISTS,
        "These units would follow this machine into another cluster: {}. A singleton could then "
        "run twice, and a pull would fetch that cluster's files.",
        NEEDS_FORCE(INIT, DISABLE_UNITS), NEEDS_FORCE(RESTORE, DISABLE_UNITS),
        NEEDS_FORCE(JOIN, DISABLE_UNITS)),
    /* The backup or the machine shows that the cluster has another CA. */
    ROW(REPLACED_CA, "replaced-ca", ALREADY_EXISTS,
        "The cluster has replaced the CA in {}, or never used it. That CA locks the current users "
        "out, and admits "
        "the holders of its own key and certificates.",
        NEEDS_FORCE(RESTORE, "Name the current CA with --authority=, or restore without any CA to "
                             "create a new one. To use this one, add --force.")),
    /* The source does not confirm the CA. */
    ROW(UNVERIFIED_CA, "unverified-ca", ALREADY_EXISTS,
        "This backup does not show whether the CA in {} is the current one. If it was replaced, it "
        "locks the current users out, and admits the holders of the old key and certificates: then "
        "run \"raftkvctl certificate rotate --stolen\". A rehearsal needs no such step.",
        WARNS(RESTORE)),
    /* Neither the backup nor the options give the ports and the certificates' lifetime. */
    ROW(DEFAULT_SETTINGS, "default-settings", INVALID_ARGUMENT,
        "This backup holds no settings, and these options were not given: {}. If the old cluster "
        "had "
        "those settings, add them to /etc/raftkv/{node}.conf and restart the node before you "
        "invite others.",
        WARNS(RESTORE)),
    /* No other member that answers has the CA's key. */
    ROW(LAST_CA_KEY, "last-ca-key", COMPARE_FAILED,
        "No other member that answers has the CA's key, so this may be the last copy. Without it, "
        "no certificate can be issued, renewed or revoked.",
        NEEDS_FORCE(LEAVE, "Start a member that has it, or copy /etc/raftkv/authority to one, set "
                           "SigningDirectory= there, and restart it. If you have saved that "
                           "directory, use --force.")),
    ROW(UNCONFIRMED_CA_KEY, "unconfirmed-ca-key", COMPARE_FAILED,
        "No other member is known to have the CA's key, so this may be the last copy. Without "
        "--force, a copy stays on this machine.",
        WARNS(LEAVE)),
    /* `--force` also deletes the old data in `former`, and the lost writes in `diverged`. */
    ROW(FORMER_DATA, "former-data", ALREADY_EXISTS,
        "--force also deletes {}, which may be the last copy of earlier data.", OF_FORCE(LEAVE)),
    ROW(EXTERNAL_CA, "external-ca", UNSUPPORTED,
        "{node} has no CA from \"raftkvctl init\", but an external one or none.",
        REFUSES(ROTATE, BY_HAND)),
    /* The CA has expired, and is extended first. */
    ROW(EXPIRED_CA, "expired-ca", UNAVAILABLE,
        "By this machine's clock, the CA expired at {}. It is extended until it can be replaced, "
        "which restarts {node}. All users must be invited again.",
        WARNS(ROTATE)),
    /* Another member has not extended the expired CA yet. */
    ROW(EXPIRED_MEMBER, "expired-member", UNAVAILABLE,
        "TLS fails with these members, which probably still have the expired CA: {}.",
        REFUSES(
            ROTATE,
            "Run \"raftkvctl certificate rotate\" on each of them. The last one replaces the CA.")),
    /* A member lacks the CA, cannot load its files, or may not change them. */
    ROW(UNABLE_MEMBER, "unable-member", UNSUPPORTED, "{}", REFUSES(ROTATE, BY_HAND)),
    /* A member is in another rotation. */
    ROW(OTHER_ROTATION, "other-rotation", ALREADY_EXISTS, "{}",
        REFUSES(ROTATE, "Run this command there.")),
    /* A member has a link to this one, but does not complete the command's request. */
    ROW(MEMBER_STUCK, "member-stuck", TIMEOUT, "{}",
        REFUSES(ROTATE, "It is running, so --force does not remove it. Check its journal, the "
                        "clocks of both machines, and the firewall.")),
    /* A member is down, and `--force` removes it. */
    ROW(MEMBER_DOWN, "member-down", TIMEOUT,
        "{} A member that misses the new CA cannot stay in the cluster.",
        NEEDS_FORCE(ROTATE, "Repeat this command when it is back, or use --force to remove it.")),
    /* A member's key is not among the arguments. */
    ROW(UNCONFIRMED_KEY, "unconfirmed-key", PERMISSION_DENIED,
        "The keys of these members are not among the arguments, so each may be an impostor: {}.",
        REFUSES(ROTATE, "To get a key, run \"raftkvctl -o json certificate show "
                        "/etc/raftkv/NAME/tls.crt\" on that machine.")),
    /* The members' CRL files differ. */
    ROW(DIFFERENT_CRLS, "different-crls", COMPARE_FAILED,
        "The members have different CRLs. A revoked user may get a certificate of the new CA.",
        NEEDS_FORCE(ROTATE,
                    "Repeat all revocations on one member, copy its /etc/raftkv/authority/ca.crl "
                    "to the others and reload the nodes, or use --force.")),
    /* A user's machine lacks the new CA, and `--force` locks it out. */
    ROW(USERS_BEHIND, "users-behind", TIMEOUT,
        "Still waiting for these users: {}. Without the old CA, their machines are locked out.",
        NEEDS_FORCE(ROTATE, "Both CAs remain valid. Run \"raftkvctl certificate renew\" there, "
                            "restart programs that read their TLS files only once, and repeat this "
                            "command. To go on without them, use --force.")),
    /* A user has no known certificate, and is not waited for. */
    ROW(NO_CERTIFICATE, "no-certificate", NOT_FOUND,
        "No valid certificate of these users is known, so they are not waited for: {}. Over TLS, "
        "they need the new ca.crt, and for a certificate a new invitation.",
        WARNS(ROTATE)),
    /* Administrators, or with `--stolen` all users, need new invitations. */
    ROW(LOCKED_OUT, "locked-out", PERMISSION_DENIED,
        "These users must be invited again, except for root on a member: {}.", WARNS(ROTATE)),
};

const char *hazards_cost_of_force(enum setup_command command, hazard_set hazards) {
    static const char *const costs[SETUP_COMMAND_COUNT] = {
        [SETUP_INIT] = "this machine and your commands change to a new, empty cluster.",
        [SETUP_RESTORE] = "any data of this node is set aside, with all writes after the backup.",
        [SETUP_JOIN] = "any data and keys that this node has of another cluster are set aside.",
        [SETUP_LEAVE] = "this node's data and keys are deleted, even if they are the last copy.",
        [SETUP_RECOVER] =
            "this node forms a new cluster, without the writes that only others have.",
        [SETUP_ROTATE] = "members that are down are removed, and users that lag are locked out.",
    };

    if (!(hazards & HAZARD(USER_KEY)))
        return costs[command];
    return "that certificate and all its copies are revoked if it was issued to this host. A "
           "clone with the same host name may count as that host. To keep the copies valid, and "
           "on a clone, delete tls.crt and tls.key first.";
}

static hazard_set with_verdicts(enum setup_command command, enum verdict first, enum verdict last) {
    hazard_set set = 0;

    for (enum hazard hazard = 0; hazard < HAZARD_COUNT; hazard++) {
        enum verdict verdict = hazard_table[hazard].rules[command].verdict;

        if (verdict >= first && verdict <= last)
            set |= HAZARD_BIT(hazard);
    }
    return set;
}

hazard_set hazards_blocking(enum setup_command command, bool force) {
    return with_verdicts(command, force ? VERDICT_REFUSED : VERDICT_NEEDS_FORCE, VERDICT_REFUSED);
}

hazard_set hazards_announced(enum setup_command command, bool force) {
    return with_verdicts(command, VERDICT_WARNS, force ? VERDICT_NEEDS_FORCE : VERDICT_WARNS);
}

char *hazard_format(enum hazard hazard, enum setup_command command, const char *node,
                    const char *subject) {
    const struct hazard_row *row = &hazard_table[hazard];
    const char *advice = row->rules[command].advice;
    _cleanup_free_ char *pattern =
        xasprintf("[%s] %s%s%s", row->name, row->text, advice ? " " : "", advice ?: "");
    struct buffer text = BUFFER_NULL;

    for (char *rest = pattern; rest;) {
        buffer_append_text(&text, strsep(&rest, "{"));
        if (rest)
            buffer_append_text(&text, *strsep(&rest, "}") ? node : subject);
    }
    return buffer_finish_text(&text);
}
