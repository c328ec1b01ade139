/*
 * repair: how a damaged member gets its data back from the others (docs/internals/repair.md). It
 * never changes the log or the state without the leader's grant, nor while they are open. Within
 * src/node it may use all other folders. Times are host times.
 */
#pragma once

#include "node/core/core.h"
#include "store/repair/repair.h"

struct node_options;
struct statistics;

enum {
    REPAIR_LOOK_MS = 100,
    REPAIR_RETRY_MS = 500,
    REPAIR_ANSWER_MS = 2000,
    /* How long a member that could still run waits for a grant. It then resumes, because a majority
     * may need it. */
    REPAIR_STAND_IN_MS = 15 * 1000,
};

/* phase.c has the table of transitions. */
enum repair_phase {
    REPAIR_HEALTHY,
    REPAIR_ASKING,        /* the member still runs, and asks for permission to stop */
    REPAIR_CLOSING,       /* it records that it wants a repair */
    REPAIR_STANDING_IN,   /* an empty node runs in its place, and asks for the grant */
    REPAIR_VOTING,        /* like ASKING, but the member runs with only its log, and no state */
    REPAIR_SETTING_ASIDE, /* the stand-in moves the damaged files */
    REPAIR_RECEIVING,     /* the member or its successor catches up */
    REPAIR_FINISHING,     /* it records that the repair has finished */
    REPAIR_PHASE_COUNT,
};

/* A repair does one thing at a time. */
enum repair_wait {
    REPAIR_AWAITS_NOTHING,
    REPAIR_AWAITS_ANSWER,    /* the answer to its request */
    REPAIR_AWAITS_ALARM_END, /* the end of the alarm data-differs */
    REPAIR_AWAITS_DISK,
    REPAIR_AWAITS_REOPENING, /* `phase` is already the one in which the node will be reopened */
};

/* What the closed files of a member hold, as far as they can be read. */
struct holdings {
    struct standing standing;
    struct buffer committed; /* the encoded lineage of the entries known to be committed */
    /* No entry after this index is a client's write; UINT64_MAX if the log is damaged. */
    uint64_t last_write;
    /* A read has failed, so more entries may be committed than `committed` says. */
    bool has_read_error;
    bool hides_commit; /* after a read error, no saved commit index is known */
    /* Because of a read error, it is unknown whether the cluster has all writes that are in the
     * files. */
    bool is_unknown;
};

/* The state of a node's repair. The request itself is in the node's identity. */
struct repair {
    struct node *node;
    char *path;   /* the member's data directory */
    char *former; /* the entries that the directory DATA_FILE_FORMER had at the start, or NULL */
    enum repair_phase phase;
    enum repair_wait awaits;
    struct wanted_repair wanted;
    struct last_repair last;
    uint64_t look_at;
    /* In the phase RECEIVING: the time since which the leader has been unable to send its state, or
     * 0 if the leader is able to send it. */
    uint64_t stuck_since;
    Raftkv__V1__RepairReason reason; /* for the status; changes together with the alarms */
    bool has_alarm;                  /* one of the alarms of a repair is raised */
    bool has_made_room;              /* it has tried to free disk space since the node was opened */
    uint64_t cleared; /* the revision that has ended the alarm data-differs; 0: none yet */

    /* These fields are for a stand-in, an empty node that runs while the member's directory is
     * closed. */
    struct directory damaged; /* the member's directory; this keeps it locked */
    /* The stand-in's directory; in the phase VOTING, it holds the empty state. */
    char *stand_in_path;
    bool cannot_vote;         /* the phase VOTING has already been tried */
    struct holdings holdings; /* only the recheck job may use this while that job runs */

    /* asking.c */
    uint64_t found_at;
    unsigned turn;                /* selects the next address in peers->callers */
    char leader[ADDRESS_MAX + 1]; /* if not empty, the address to ask next */
    bool redirected;              /* the last request went to `leader` */
    struct failure answer, logged;
    uint64_t answered_at; /* when a leader last answered */
    uint64_t asked_at;    /* when the last request was sent */
    uint64_t answer_ms;   /* how long the last answer of any member has taken */
    unsigned leaderless;  /* answers in a row from members without a leader */
    enum damage granted;  /* what the leader's last answer allows the stand-in to set aside */

    /* recheck.c */
    struct repair_recheck {
        uint64_t begun_at, next_at;
        bool has_seen_error;

        struct job job;
        uint64_t mark_index; /* the index of the log's mark; used in the phase VOTING */
        enum damage found;
    } recheck;

    /* lost_writes.c */
    struct lost_writes {
        /* When to check for the kept files again; 0 if the alarm is not raised; UINT64_MAX while
         * the job runs. */
        uint64_t look_at;
        struct job job;
        char *found;
    } lost;

    /* writes.c */
    struct repair_write {
        int (*run)(struct repair *repair);
        enum repair_phase during, then;
        bool reopens;
        struct last_repair last; /* the record as it will be after the write */

        struct job job;
        enum repair_phase before; /* the phase to return to if the disk is full */
        int result;
        bool lacks_space; /* the alarm no-space was raised when the write began */
        bool has_freed;   /* the write has deleted damaged files */
    } write;
};

/* phase.c */
/* Returns the phase in which a node starts, given the stored repair request and the record of the
 * last repair. */
enum repair_phase repair_phase_at_start(const struct wanted_repair *wanted,
                                        const struct last_repair *last);
/* The only function that changes the phase after the start. */
void repair_enter(struct repair *repair, enum repair_phase phase);
/* Whether the cause of the last repair is a reason to check the machine. */
bool repair_suspects_hardware(const struct repair *repair);

/* Whether the damaged files are still in place. */
bool repair_is_pending(const struct repair *repair);
/* Whether the damaged files have been set aside, and the member is catching up. */
bool repair_is_receiving(const struct repair *repair);

/* start.c. The functions are listed in the order in which a start calls them. */
/* These two functions prepare a stand-in or the phase VOTING. They return NULL if no repair is due.
 * Call repair_if_wanted() before opening the directory, and repair_if_damaged() if opening it has
 * failed. */
struct repair *repair_if_wanted(const struct node_options *options);
struct repair *repair_if_damaged(const struct node_options *options, const struct failure *failure);
/* Returns a stand-in for a member that could not be opened in the phase VOTING, or NULL. */
struct repair *repair_instead_of_voting(const struct node_options *options,
                                        const struct wanted_repair *wanted);
/* Creates the repair state of an undamaged node. */
struct repair *repair_new(const struct node_options *options);
/* Gives the repair to the node, and overrides the options that do not apply during a repair. */
void repair_attach(struct node *node, struct repair *repair, struct node_options *options);
/* Returns the random number of this start. For a new data directory, it also becomes the member
 * id. */
uint64_t repair_first_id(const struct node *node);
/* The directory of the state that the node is to open. */
const char *repair_state_path(const struct node *node);
/* Whether the node's state is empty because of a repair. The state must be open. */
bool repair_lacks_state(const struct node *node);
/* Starts the work of the initial phase. Call it before raft starts. */
void repair_start(struct node *node);
void repair_free(struct repair *repair);

/* former.c */
void repair_list_former(struct repair *repair);
/* Whether raftkvctl has set aside the data of the member with these ids, so that it is not lost. */
bool repair_was_set_aside(const struct node *node, uint64_t cluster_id, uint64_t member_id);

/* steps.c */
void repair_tick(struct node *node);
uint64_t repair_deadline(const struct node *node);

/* asking.c */
/* Puts the repair request into the node's identity, and logs it. */
void repair_request(struct node *node, const struct repair_request *request);
/* Sends the request once. The leader's consent starts the next phase. */
void repair_ask(struct node *node);
/* Whether the answers to a stand-in show that the cluster needs the member's vote. */
bool repair_is_missed(const struct node *node);

/* recheck.c */
bool repair_recheck_is_due(const struct node *node);
/* Reads the member's files. If less is damaged than was assumed, the member resumes. */
void repair_start_recheck(struct node *node);

/* writes.c. Each function starts one write. `damage` and `member_id` are the leader's view of what
 * is damaged and of the member's id. */
void repair_close_member(struct node *node, enum damage damage, uint64_t member_id);
void repair_resume_member(struct node *node);
void repair_resume_voting(struct node *node);
void repair_move_files(struct node *node, uint64_t member_id);
void repair_finish(struct node *node, const struct server_repairs *counted);
void repair_make_room(struct node *node);

/* holdings.c. Reads a directory that repair_examine() has locked. `member_id` is 0 if it is
 * unknown. */
void holdings_read(struct holdings *holdings, const struct directory *directory,
                   uint64_t member_id);

/* lost_writes.c */
/* Whether a stand-in has to wait until its files can be read. */
bool lost_writes_are_unknown(const struct repair *repair);
/* Decides from the leader's grant whether the files must be kept. */
void lost_writes_judge(struct node *node, const struct announce_reply *grant);
void lost_writes_start(struct node *node);
void lost_writes_tick(struct node *node);
bool lost_writes_busy(const struct node *node);

/* report.c */
/* Returns the current number of consecutive repairs. */
uint32_t repair_count(const struct node *node);
void repair_log(const struct node *node, int priority, const char *message_id, const char *format,
                ...) __attribute__((format(printf, 4, 5)));
/* Updates the alarms and the impairment, and logs what the node waits for. */
void repair_report(struct node *node);
void repair_add_statistics(const struct node *node, struct statistics *statistics);
