/*
 * peers: the identities of other nodes, and this node's place among them: admission, joining, new
 * addresses, removal, and copied data directories. It never touches the log or the state's files.
 * Within src/node it may use core. Times are host times.
 */
#pragma once

#include "base/cluster/attempts.h"
#include "base/complaints.h"
#include "node/core/core.h"
#include "node/peers/handshake.h"
#include "raft/restrictions.h"
#include "raft/standing.h"

enum {
    KNOWN_MEMBERS_MAX = 256,
    COPIES_KNOWN = 4, /* the most recently detected copies of one member's data directory */
};

/* What a node sent in its latest hello. */
struct known_member {
    uint64_t id;
    uint64_t incarnation;
    uint64_t nonce; /* the random number of the incarnation; 0: unknown */
    uint64_t cluster_id;
    struct cluster_ids replaces;
    uint32_t protocol;        /* the newest that it supports */
    uint64_t used;            /* when the hello arrived */
    uint64_t last_forward_id; /* of the requests that this incarnation has forwarded; 0: none */
    bool has_new_link;        /* no message has arrived yet on its newest link to this node */
    bool forwards_forgotten;  /* last_forward_id may have been evicted from the full table */
    char peer_address[ADDRESS_MAX + 1];
    /* Set when another incarnation appears, and cleared by any sign of life of this one. */
    uint64_t overdue_at;
    bool ended;                    /* the incarnation is gone, even if its links are up */
    uint64_t copies[COPIES_KNOWN]; /* nonces of incarnations on copies; 0: none */
    unsigned copy_count;
};

/* A member's latest incarnation, as recorded before this node started. */
struct past_incarnation {
    uint64_t id, incarnation, nonce;
    uint32_t protocol; /* 0: not recorded */
};

struct incarnations {
    struct past_incarnation past[MEMBERS_MAX];
    size_t count;
    char *text; /* the content of the file, as last read or written */
};

/* Before a leader refuses a node's announcement, it commits a barrier (announce_replies.c). This is
 * how long it relies on that barrier, and how long the node keeps asking the same leader. */
enum { ANNOUNCE_REPEAT_MS = 5000 };

struct announcement {
    char join[JOIN_ADDRESSES_MAX][ADDRESS_MAX + 1]; /* Join= */
    unsigned join_count;
    bool misplaced;    /* the newest configuration has other addresses for this node */
    uint64_t begun;    /* when this node started */
    uint64_t patience; /* ms without a leader before the first announcement */
    bool under_way;    /* an announcement is in flight */
    bool followed;     /* the announcement goes where the last reply pointed */
    bool was_heard;    /* a leader has replied */
    uint64_t next_at;
    unsigned unreached;                   /* consecutive attempts without a reply */
    unsigned turn;                        /* selects the next address */
    char leader_address[ADDRESS_MAX + 1]; /* if not empty, the address to ask next */
    char asked[ADDRESS_MAX + 1];          /* the address that was asked last */
    uint64_t repeat_until;                /* until when `asked` is asked again; 0: it is not */
    char said[512];                       /* the text that was logged last */
};

/* The failed attempts to change a member's address. */
struct failed_move {
    uint64_t id; /* 0: unused */
    char peer_address[ADDRESS_MAX + 1];
    struct failure failure; /* of the last attempt */
    struct attempts attempts;
    uint64_t silent_until; /* further failures are not logged before this time */
};

struct announce_replies {
    struct change move; /* the address change of another member, or of this one */
    bool moving;
    struct failed_move failed[MEMBERS_MAX];

    /* The refused node that announced itself last, and the barrier that confirms this term. */
    uint64_t member_id, incarnation, term;
    bool confirming;
    struct proposal barrier;
    uint64_t confirmed_until;
};

struct removal {
    uint64_t index; /* of the configuration that removed this node */
};

struct copies {
    bool asking;
    uint64_t ask_at;
    bool noted; /* the attempt to mark the directory as a copy has ended */

    /* The check whether a member's last known incarnation is alive when a later one connects. */
    bool examining;
    uint64_t examine_at;
    uint64_t examined_id;
    uint64_t examined_nonce; /* of the incarnation that has tried to connect */
    uint64_t probed_at;      /* when the probe began */
};

/* An incarnation of another member, at that member's address, with an older data directory. */
struct outdated_member {
    uint64_t id, nonce;
    enum { OUTDATED_UNUSED, OUTDATED_REFUSED, OUTDATED_ALLOWED, OUTDATED_ADMITTED } state;
};

/* A member without a leader asks one voter after the other for its identity. */
struct survey {
    uint64_t start_at; /* UINT64_MAX: it is in progress */
    uint64_t version;  /* member_peers_version() at its start */
    size_t next;       /* a position in member_peers() */
    struct server asked;
    struct surveyed_voter {
        uint64_t id, nonce;
        struct standing standing;
    } voters[MEMBERS_MAX];
    size_t count;
};

struct rollback {
    bool is_refused; /* this node was refused as outdated, and no leader has accepted it since */
    struct outdated_member others[MEMBERS_MAX];
    struct survey survey;
    struct complaints complaints;
};

/* Another node of this cluster, as of its last hello, welcome or refusal. */
struct witness {
    uint64_t id;
    char name[MEMBER_NAME_MAX + 1], address[ADDRESS_MAX + 1];
    bool is_voter;
    bool is_damaged;
    uint64_t met_at;      /* when this node first heard from it */
    uint64_t heard_at;    /* when this node last heard from it */
    uint64_t reported_at; /* when `standing` arrived; a link that stays up does not renew it */
    struct standing standing;
};

struct witnesses {
    size_t count;
    uint64_t review_at;
    uint64_t awaited;             /* the voter whose log a candidate must have; 0: none */
    uint64_t awaited_since;       /* when the wait for `awaited` began */
    struct log_position required; /* the end of the awaited voter's log */
    uint64_t required_since;
    char blocker[MEMBER_NAME_MAX + 1]; /* the awaited voter's name, after a long wait */
    struct complaints complaints, leftovers;
    struct witness all[MEMBERS_MAX];
};

/* Where to dial a member instead, as long as the configuration lists it at `configured`. */
struct redirection {
    uint64_t id;
    char configured[ADDRESS_MAX + 1];
    char address[ADDRESS_MAX + 1]; /* empty: nowhere */
};

/* A probe of a redirected member's configured address. Another member may answer there. */
struct address_review {
    struct node *node;
    uint64_t member_id;
};

struct relocation {
    char hints[JOIN_ADDRESSES_MAX][ADDRESS_MAX + 1]; /* where members may be */
    /* For each hint: whether a node of this cluster that is not in the configuration answers
     * there. */
    bool has_newcomer[JOIN_ADDRESSES_MAX];
    size_t hint_count, turn;
    uint64_t patience;        /* ms without a leader before the search */
    uint64_t ask_at;          /* UINT64_MAX: a question is in flight */
    struct redirection found; /* the redirection that the question in flight is about */
    uint64_t found_nonce;     /* of the incarnation that was found */

    struct redirection redirections[MEMBERS_MAX];
    size_t count;
    struct address_review reviews[MEMBERS_MAX];
    uint64_t review_at; /* when to try the redirected members' configured addresses again */
    bool changed;       /* `redirections` has changed since the file was written */
};

struct second_cluster {
    uint64_t new_until; /* 0 unless this incarnation created the cluster */
    bool recorded;      /* the attempt to mark the directory has ended */

    /* While this node is empty: the cluster that last called it as a member, and when. */
    uint64_t caller_id, called_at;
    bool is_missed;        /* a caller expects data that was not set aside on purpose */
    bool has_named_former; /* a caller that expects set-aside data has been logged */
};

struct other_cluster {
    uint64_t caller_id; /* the member id of the last node that has raised the alarm by calling */
    uint64_t ends_at;   /* 0: the alarm is not raised */
};

/* `time` and `saved` are Unix times in seconds; 0: none. */
struct last_backup {
    uint64_t time;
    uint64_t saved;    /* in the file, or being written to it */
    uint64_t share_at; /* when to send it to the members again */
};

/* Another member's last request for a repair. */
struct repaired_member {
    uint64_t id;
    char text[2 * REPAIR_TEXT_SIZE + 1]; /* the cause and the obstacle */
    uint64_t asked_at;
    bool is_member; /* the requester has proved that it is this member */
};

struct repair_replies {
    struct repaired_member members[MEMBERS_MAX];
    /* The only member that may begin a repair, until it reports that it has begun or turn_until has
     * passed. */
    char turn[MEMBER_NAME_MAX + 1];
    uint64_t turn_until;

    /* The state of the entry that must commit before a stand-in may set files aside: a replacement
     * or a barrier. */
    uint64_t stand_in, member_id;
    bool in_flight;
    struct change replacement;
    struct proposal barrier;
    uint64_t confirmed_until; /* after the barrier */
    struct failure failure;   /* of the last replacement */
};

/* The nodes that refuse this empty node, or keep dialling it because they list a member with its
 * name. */
struct callers {
    char addresses[MEMBERS_MAX][ADDRESS_MAX + 1];
    size_t count;
    uint64_t older_at; /* the last call by an earlier release, which `addresses` omits; 0: never */
};

struct peers {
    struct node *node;
    enum join_policy allow_join;
    bool adapts_name; /* as in struct node_options */
    /* Set if a cluster has refused or removed this node, or has expected another node at its
     * address. Cleared when this node has a leader. */
    bool turned_away;
    bool cluster_unwritten; /* the cluster id waits for disk space; belongs to the log lane */
    uint64_t version;       /* the member_peers_version() last passed to the host */

    struct known_member known[KNOWN_MEMBERS_MAX];
    size_t known_count;
    uint32_t common_protocol;
    uint64_t common_protocol_of; /* the member_peers_version() for which it is valid; 0: none */

    struct incarnations incarnations;
    struct announcement announcement;
    struct announce_replies replies;
    struct removal removal;
    struct copies copies;
    struct rollback rollback;
    struct witnesses witnesses;
    struct relocation relocation;
    struct second_cluster second;
    struct other_cluster other;
    struct last_backup last_backup;
    struct repair_replies repairs;
    struct callers callers;
    bool has_lost_writes; /* an outdated directory may have writes that the cluster lacks */
};

/* admission.c */
/* The checks for every identity that another node claims. Returns 0 or a positive code. */
int admission_check_identity(struct node *node, const struct identity *from,
                             struct failure *failure);
/* Joins the cluster of the member `from`. */
void admission_adopt_cluster(struct node *node, uint64_t from);
/* On the log lane, before any data of the cluster: writes its id, if that is still pending. */
int admission_write_cluster(struct node *node);

/* known_members.c. For a node that has sent no hello, the getters return NULL or 0. */
struct known_member *known_find(struct node *node, uint64_t id);
uint64_t known_cluster_of(const struct node *node, uint64_t member_id);
uint32_t known_member_protocol(void *data, uint64_t member_id);
/* The newest protocol that all members support; 0 if that of any member is unknown. */
uint32_t known_common_protocol(void *data);
uint32_t known_present_protocol(void *data);
/* Records a hello. If the table is full, replaces the oldest entry of a node that is not a
 * member. */
void known_remember(struct node *node, const struct identity *from);

/* incarnations.c */
void incarnations_load(struct node *node);
/* Whether the directory's file `runs` lists other members; `otherwise` if the file is missing. */
bool incarnations_name_others(const char *directory, bool otherwise);
/* Returns NULL if the file had no entry for the member. */
const struct past_incarnation *incarnations_past(const struct node *node, uint64_t id);
/* Updates the file after a hello or a change of membership. */
void incarnations_save(struct node *node);
/* Whether the file of incarnations has disappeared. On the background lane. */
bool incarnations_file_is_missing(const struct node *node);
void incarnations_save_again(struct node *node);
void incarnations_deinit(struct node *node);

/* announce.c */
void announce_init(struct node *node, const char *join, uint64_t election_timeout);
/* Adds an address to ask, as if it were in Join=. */
void announce_add_join(struct node *node, const char *address);
/* `peers` is the newest configuration. */
void announce_update_peers(struct node *node, const struct configuration *peers);
/* Whether this member has had no leader for so long that it should have learned by now if it had
 * been removed. */
bool announce_is_unanswered(const struct node *node);
void announce_tick(struct node *node);
uint64_t announce_deadline(const struct node *node);

/* announce_replies.c: as serving leader, updates a member's address unless a move is in flight. */
void announce_replies_move(struct node *node, const struct identity *mover);

/* repair_replies.c */
/* The advice for a damaged member that was removed. It mentions the old directory, because no
 * leader checks such a member's files for lost writes. */
#define WITH_EMPTY_DIRECTORY                                                                      \
    "with an empty data directory; after a restore of disk images, keep the old one for raftkvd " \
    "--salvage."
#define REPAIR_NEEDS_UPGRADE                                                                      \
    "Waiting until all members run raftkv 0.4.0 or later. To go on now, remove this member, and " \
    "add it again with an empty data directory."
/* Call it for every announcement. If that was a request for a repair, returns true with the reply
 * in *ret. To a reply of ERROR_NOT_LEADER, the caller adds the leader. */
bool repair_replies_answer(struct node *node, const struct identity *from,
                           struct announce_reply *ret);
/* Whether a node that the leader refuses has an older data directory of the member at its address.
 */
bool repair_replies_is_outdated(struct node *node, const struct identity *from);
/* A member that is known to run a release without repairs, or NULL. */
const struct server *repair_replies_find_older(struct node *node);
/* Implements service_node.damage_of(). */
const char *repair_replies_damage_of(void *data, uint64_t member_id);

/* relocation.c */
/* `hints` is a space-separated list of addresses, or NULL. */
void relocation_init(struct node *node, const char *hints, uint64_t election_timeout);
void relocation_add_hint(struct node *node, const char *address);
/* Loads the saved redirections. Call it after all hints have been added. */
void relocation_load(struct node *node);
/* Where to dial this member. Empty: nowhere. */
const char *relocation_address(const struct node *node, const struct server *server);
/* `peers` is the newest configuration. */
void relocation_update(struct node *node, const struct configuration *peers);
/* Updates a member's redirection after a link with it was admitted. */
void relocation_note_hello(struct node *node, const struct identity *from);
void relocation_tick(struct node *node);
void relocation_flush(struct node *node);
uint64_t relocation_deadline(const struct node *node);

/* removal.c */
void removal_begin(struct node *node);
/* Records this node's removal on disk, once it is known. */
void removal_note(struct node *node);

/* copies.c */
/* Restricts the member if its directory may be a copy. Call it before anything is sent to other
 * nodes. */
void copies_begin(struct node *node);
/* Updates RESTRICTION_MOVED. Call it when the configuration may have changed. */
void copies_update(struct node *node);
void copies_tick(struct node *node);
uint64_t copies_deadline(const struct node *node);
/* Returns 0 if the identity is the member's last known incarnation or its valid successor,
 * ERROR_BUSY if that is not known yet, and otherwise ERROR_ALREADY_EXISTS. */
int copies_check(struct node *node, const struct identity *from, struct failure *failure);
/* Stops this node because it runs on a copy. `why` is a sentence for the journal. */
void copies_found(struct node *node, const char *why);

/* rollback.c */
/* Whether this node contradicts a leader, is superseded, or is refused as outdated. If so, it must
 * serve nothing. */
bool rollback_is_suspected(const struct node *node);
/* Whether a leader, or a member with a later member list, has contradicted this node's log. */
bool rollback_has_other_history(const struct node *node);
/* Updates the standing in this node's identity. */
void rollback_update(struct node *node);
/* Restricts this member after the leader has replied that its data directory is out of date. */
void rollback_note_outdated(struct node *node, const struct announce_reply *reply);
bool rollback_is_outdated(const struct node *node);
void rollback_note_admitted(struct node *node, const struct identity *from);
/* Whether to admit an outdated incarnation nevertheless. Otherwise records the refusal. */
bool rollback_allows(struct node *node, const struct identity *from);
/* Whether this node leads, and `from` reports that its log contradicts the leader's. */
bool rollback_contradicts(const struct node *node, const struct identity *from);
/* Whether this node refuses the incarnation `from` as outdated. */
bool rollback_refuses(const struct node *node, const struct identity *from);
/* Whether the leader must confirm its leadership before it tells `from` to give up its data. That
 * is so if `from` contradicts the leader or is refused as outdated, because a majority may have
 * been rolled back. */
bool rollback_needs_majority(const struct node *node, const struct identity *from);
/* Whether a member that the leader refuses may have acknowledged writes that the cluster lacks. */
bool rollback_has_lost_writes(struct node *node, const struct announce_reply *reply);
/* Returns advice on how to recover lost writes from a data directory. The caller frees the text. */
char *rollback_advise_salvage(const struct node *node, const char *directory);
void rollback_tick(struct node *node);
uint64_t rollback_deadline(const struct node *node);

/* witnesses.c */
void witnesses_note(struct node *node, const struct identity *from);
/* Evaluates the witnesses again, after this node's standing or that of a witness has changed. */
void witnesses_review(struct node *node);
/* Returns advice for a cluster that waits for the log of this voter. The caller frees the text. */
char *witnesses_describe_wait(const char *name);
void witnesses_tick(struct node *node);
/* For a superseded node: returns the address of a witness that is not superseded, selected by
 * `turn`, or "". */
const char *witnesses_address(const struct node *node, unsigned turn);

/* other_cluster.c */
/* Raises the alarm for some seconds, or for the rest of the run if this node is superseded. */
void other_cluster_raise(struct node *node, const char *name, const char *address,
                         const char *message);
/* Raises the alarm if the node that has dialled this one counts it as a member of another
 * cluster. */
void other_cluster_note_call(struct node *node, const struct identity *from);
/* Adds the reason to the refusal of a link, if the call of `from` has raised the alarm. */
void other_cluster_explain(const struct node *node, const struct identity *from,
                           struct failure *failure);
void other_cluster_tick(struct node *node);
uint64_t other_cluster_deadline(const struct node *node);

/* last_backup.c */
void last_backup_load(struct node *node);
/* Implements service_node.note_backup(), and takes the times that members send. */
void last_backup_note(void *data, uint64_t time);
/* Returns the Unix time of the last backup, or 0 if none is known. */
uint64_t last_backup_time(const struct node *node);
void last_backup_tick(struct node *node);
uint64_t last_backup_deadline(const struct node *node);

/* second_cluster.c */
/* Starts the period in which a cluster that this node has just created counts as new, and may turn
 * out to duplicate an existing one. */
void second_cluster_suspect(struct node *node);
/* The cluster whose members keep calling this empty node as one of theirs; 0: none. */
uint64_t second_cluster_expected_by(const struct node *node);
void second_cluster_note_caller(struct node *node, const struct identity *from);
/* Whether the two nodes form or formed their clusters with different tokens, as far as is known. */
static inline bool formation_has_other_token(const struct identity *own,
                                             const struct identity *other) {
    return own->formation.token != 0 && other->formation.token != 0 &&
           own->formation.token != other->formation.token &&
           own->formation.list != other->formation.list;
}
