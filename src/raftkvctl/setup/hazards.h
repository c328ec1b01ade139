/* hazards: what can go wrong in a set-up command, and what each command does about it. */
#pragma once

#include <stdint.h>

#include "base/error.h"

/* Follows the advice to remove this machine's member by its name. */
#define ONLY_FORCE                                                                                \
    " On a cloned machine, or if a replacement has the same name, use only --force: the removal " \
    "would hit the other machine."
#define SALVAGE(name)                    \
    "run \"raftkvd --salvage=FILE " name \
    "\" on its machine, and then \"raftkvctl init --replace --restore=FILE --force\"."

enum setup_command {
    SETUP_NONE,
    SETUP_INIT,
    SETUP_RESTORE,
    SETUP_JOIN,
    SETUP_LEAVE,
    SETUP_RECOVER,
    SETUP_ROTATE,
    SETUP_UNKNOWN, /* the marker file is damaged, or comes from a later release */
    SETUP_COMMAND_COUNT,
};

/* If several hazards stop a command, the one that comes first in this list decides the exit status.
 * The order is therefore part of the interface. */
enum hazard {
    /* on this machine */
    HAZARD_UNFINISHED,
    HAZARD_NO_NODE,
    HAZARD_UNMANAGED_DATA,
    HAZARD_UNMANAGED_NODE,
    HAZARD_NO_DATA,
    HAZARD_NO_PURPOSE,
    HAZARD_NOT_SPARE,
    HAZARD_REHEARSAL,
    HAZARD_DATA,
    HAZARD_UNRELATED_DATA,
    HAZARD_SET_UP_BEFORE,
    HAZARD_FILE,
    HAZARD_UNRELATED_FILES,
    HAZARD_NODE_KEY,
    HAZARD_USER_KEY,
    HAZARD_CA_EXISTS,
    HAZARD_CA_INCOMPLETE,
    HAZARD_OTHER_CA,
    HAZARD_CA_IN_USE,
    HAZARD_PRIVATE_CA,
    HAZARD_OTHER_BACKUP,
    HAZARD_USER_CERTIFICATE,
    HAZARD_FOREIGN_CERTIFICATE,
    HAZARD_OPEN_PORT,
    /* in the cluster */
    HAZARD_ONLY_VOTER,
    HAZARD_LOST_FILE,
    HAZARD_LOST_DATA,
    HAZARD_NODE_SILENT,
    HAZARD_LEADER,
    HAZARD_OUTSIDER,
    HAZARD_OTHER_CLUSTER,
    HAZARD_MAJORITY,
    HAZARD_NEWER_DATA,
    HAZARD_NEWER_DAMAGED,
    HAZARD_DAMAGED,
    HAZARD_NO_ROOM,
    HAZARD_CALLED,
    HAZARD_UNVERIFIED_MEMBER,
    HAZARD_VANISHED_MEMBER,
    HAZARD_SECOND_CLUSTER,
    HAZARD_ORIGINAL_RUNNING,
    HAZARD_DEPENDENT_UNITS,
    /* for the CA, settings and old data */
    HAZARD_REPLACED_CA,
    HAZARD_UNVERIFIED_CA,
    HAZARD_DEFAULT_SETTINGS,
    HAZARD_LAST_CA_KEY,
    HAZARD_UNCONFIRMED_CA_KEY,
    HAZARD_FORMER_DATA,
    /* in a rotation */
    HAZARD_EXTERNAL_CA,
    HAZARD_EXPIRED_CA,
    HAZARD_EXPIRED_MEMBER,
    HAZARD_UNABLE_MEMBER,
    HAZARD_OTHER_ROTATION,
    HAZARD_MEMBER_STUCK,
    HAZARD_MEMBER_DOWN,
    HAZARD_UNCONFIRMED_KEY,
    HAZARD_DIFFERENT_CRLS,
    HAZARD_USERS_BEHIND,
    HAZARD_NO_CERTIFICATE,
    HAZARD_LOCKED_OUT,
    HAZARD_COUNT,
};

typedef uint64_t hazard_set;
#define HAZARD_BIT(hazard) ((hazard_set)1 << (hazard))
#define HAZARD(name) HAZARD_BIT(HAZARD_##name)
/* With one of these hazards, leave deletes a node that its cluster may still list as a member. */
#define HAZARDS_STILL_LISTED (HAZARD(LOST_FILE) | HAZARD(LOST_DATA) | HAZARD(NODE_SILENT))
_Static_assert(HAZARD_COUNT <= 64, "a set has one bit for each hazard");

enum verdict {
    VERDICT_NONE,  /* the hazard does not concern the command */
    VERDICT_WARNS, /* allowed, with a warning */
    /* The hazard is a side effect of --force, and the command warns of it. */
    VERDICT_OF_FORCE,
    VERDICT_NEEDS_FORCE,
    VERDICT_REFUSED,
};

/* In the texts, {node} stands for the node's name, and {} for the hazard's subject. */
struct hazard_row {
    const char *name;
    enum error_code code;
    const char *text;
    struct {
        enum verdict verdict;
        const char *advice; /* left out when --force overrides the hazard; may be NULL */
    } rules[SETUP_COMMAND_COUNT];
};

extern const struct hazard_row hazard_table[HAZARD_COUNT];

/* Returns the hazards that stop the command. */
hazard_set hazards_blocking(enum setup_command command, bool force);
/* Returns the hazards that do not stop the command, but are printed as warnings. */
hazard_set hazards_announced(enum setup_command command, bool force);
/* Returns the words that complete the sentence "With --force, ..." in a refusal. */
const char *hazards_cost_of_force(enum setup_command command, hazard_set hazards);
/* Returns the hazard's message in the form "[NAME] TEXT ADVICE" (malloc'd). If `command` is
 * SETUP_NONE, the advice is left out. */
char *hazard_format(enum hazard hazard, enum setup_command command, const char *node,
                    const char *subject);
