/*
 * The keys of a rollout, and their values, which are JSON objects. The keys for the prefix "nginx/"
 * are in the folder ".rollouts/nginx//". The double slash marks the end of the prefix, so these
 * keys cannot collide with those for "nginx/sites/".
 */
#pragma once

#include "raftkvctl/compare/rollout_root.h"
#include "raftkvctl/rollout/version.h"

/* The report of each running pull, attached to that pull's lease. */
#define ROLLOUT_RUNNING "running/"
/* A permanent copy of each report, so that a machine stays listed after its pull ends. */
#define ROLLOUT_LAST "last/"
/* The lock that a machine holds while it installs a version with --one-at-a-time. */
#define ROLLOUT_QUEUE "queue"
/* The trial key. It holds the report of a machine that is trying a new version, or has tried one
 * and failed. */
#define ROLLOUT_TRIAL "trial/version"
/* Records the last version that was rolled out completely. The value is a copy of a machine's
 * report, whose `held` names that version. */
#define ROLLOUT_COMPLETED "completed"
/* Records who made the last push. The value is an encoded struct push_record. */
#define ROLLOUT_PUSH "push"

/* Whether a machine tries a new version before or after the other machines. The numeric values are
 * stored in the cluster, and must not change. */
enum machine_place {
    PLACE_NORMAL,
    PLACE_FIRST, /* a version has broken the machine, and the rollback has not repaired it */
    PLACE_LAST,  /* the machine has a local problem, and might fail with a good version too */
    PLACE_NONE,  /* the pull runs without --one-at-a-time */
};

enum machine_state {
    MACHINE_WAITING,
    MACHINE_UPDATING,
    MACHINE_CURRENT,
    MACHINE_REJECTED, /* the update failed before the new files were installed */
    MACHINE_FAILED,   /* the command, or a later step of the update, has failed */
    MACHINE_DENIED,   /* the machine may not read the keys */
    /* The states from here on never appear in a machine's report. fleet_read() derives them from
     * the rollout's records. */
    MACHINE_STOPPED,
    MACHINE_ABSENT,
};

enum { REPORT_OUTPUT_MAX = 1000 };

struct rollout_report {
    char host[256], directory[1024];
    /* Distinguishes machines that have the same host name. */
    struct version_id id;
    struct version_id held; /* the version that is in the directory */
    uint64_t revision;      /* the revision that is in the directory */
    uint64_t place;         /* an enum machine_place */

    struct version_id wanted; /* the newest version that the machine has seen */
    /* A revision at which the machine saw `wanted`. */
    uint64_t seen;
    enum machine_state state; /* the machine's progress with the wanted version */
    char reason[1024];
    char output[2 * REPORT_OUTPUT_MAX]; /* a failed hook's output, from version_encrypt() */

    uint64_t token; /* only in a trial key: the fencing token of the rollout's lock */
};

struct push_record {
    char user[256], host[256];
    uint64_t time, revision;
    uint64_t undo; /* the revision to revert to in order to undo the push; 0: unknown */
    struct version_id version;
};

/* Functions that return a char * return a malloc'd string. */

char *rollout_key(const char *prefix, const char *name);
char *record_key_text(const struct raftkv_item *item);
/* Whether the prefix is below ROLLOUT_ROOT, where rollouts keep their own records. A push or pull
 * of such a prefix writes no records, because they could change the very keys that it copies. */
bool rollout_is_own_prefix(const char *prefix);
const char *machine_state_name(enum machine_state state);

bool report_is_same_machine(const struct rollout_report *a, const struct rollout_report *b);
/* Returns a sentence that says why the machine has failed. If the report gives no reason, the
 * sentence says that the rollback has failed, or that the machine vanished during its update. */
const char *report_reason(const struct rollout_report *report);

/* These functions convert records to and from JSON. The decoders return false for an invalid
 * record. They escape all strings, so that the strings are safe to print on a terminal. */
char *report_encode(const struct rollout_report *report);
bool report_decode(struct raftkv_bytes value, struct rollout_report *ret);
char *push_record_encode(const struct push_record *record);
bool push_record_decode(struct raftkv_bytes value, struct push_record *ret);
