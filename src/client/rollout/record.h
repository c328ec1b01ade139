/*
 * The keys of a rollout, and their values, which are JSON objects. Those for the prefix "nginx/"
 * are in the folder ".rollouts/nginx//". No name in a folder has two slashes in a row, which keeps
 * it apart from the folder of "nginx/sites/".
 */
#pragma once

#include "client/compare/rollout_root.h"
#include "client/rollout/version.h"

#define ROLLOUT_RUNNING "running/" /* the report of each pull, with its lease */
#define ROLLOUT_LAST "last/"       /* the same without a lease, so that it stays listed */
#define ROLLOUT_QUEUE "queue"      /* the lock whose holder has the turn */
#define ROLLOUT_TRIALS "trial/"    /* reports of turns that have not succeeded, or not yet */
#define ROLLOUT_PUSH "push"

/* What a machine tries in its turn: another version, or only other leased keys. */
enum trial_kind { TRIAL_VERSION, TRIAL_LEASED, TRIAL_KIND_COUNT };

enum machine_state {
    MACHINE_WAITING,
    MACHINE_UPDATING,
    MACHINE_CURRENT,
    MACHINE_REJECTED, /* the files were not exchanged */
    MACHINE_FAILED,   /* the command has failed */
    MACHINE_DENIED,   /* it may not read the keys */
    /* Only a reader of the reports concludes these. */
    MACHINE_STOPPED,
    MACHINE_ABSENT,
};

enum { REPORT_OUTPUT_MAX = 1000 };

struct rollout_report {
    char host[256], directory[1024];
    struct version_id held; /* by the directory */
    uint64_t revision;      /* of the directory */

    struct version_id wanted; /* the newest version that it has seen; the rest is about that */
    uint64_t seen;            /* a revision that had that version */
    enum machine_state state;
    char reason[1024];
    char output[2 * REPORT_OUTPUT_MAX]; /* of version_encrypt() */

    /* Only in a trial. */
    uint64_t token; /* of the lock */
    struct version_id leased;
};

struct push_record {
    char user[256], host[256];
    uint64_t time, revision;
    struct version_id version;
};

/* Functions that return a char * return a malloc'd string. */

char *rollout_key(const char *prefix, const char *name);
/* Whether the folder is below the prefix itself, so that writing it would change the version. */
bool rollout_is_own_prefix(const char *prefix);
const char *trial_key_name(enum trial_kind kind);
const char *machine_state_name(enum machine_state state);

bool report_is_same_machine(const struct rollout_report *a, const struct rollout_report *b);
/* For a report of a failure, or of an update that has never ended. */
const char *report_reason(const struct rollout_report *report);

/* Decoding returns false if the value is no such record. Decoded texts are safe for a terminal. */
char *report_encode(const struct rollout_report *report);
bool report_decode(struct raftkv_bytes value, struct rollout_report *ret);
char *push_record_encode(const struct push_record *record);
bool push_record_decode(struct raftkv_bytes value, struct push_record *ret);
