/*
 * effects: what a member wants done outside: writes, the state machine, loads from the log. The
 * node room carries them out on lanes and reports back with the functions at the end. Each kind is
 * under way at most once at a time, except loads (one a server).
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cluster/log_position.h"
#include "cluster/entry.h"
#include "cluster/mark.h"
#include "proto/unpack.h"
#include "raft/member.h"

/* One durable write: term and vote if set, then entries, which cut off what the log has from
 * first_index on. */
struct member_write {
    bool set_vote;
    uint64_t term;
    uint64_t vote;
    uint64_t first_index; /* 0: no entries */
    const struct log_entry *entries;
    size_t count;
};

struct member_effects {
    void *data;
    /* Makes a write durable, then calls member_persisted(). Its memory lasts until then. */
    void (*persist)(void *data, const struct member_write *write);
    /* Applies committed entries, then calls member_applied(). Their memory lasts until then. */
    void (*apply)(void *data, uint64_t first_index, const struct log_entry *entries, size_t count);
    /* Reads entries from the log, at most `count` and about max_bytes but at least one, then calls
     * member_loaded() with the cookie. */
    void (*load)(void *data, uint64_t first_index, size_t count, size_t max_bytes, uint64_t cookie);
    /*
     * Leader: this server is so far behind that it needs the state itself. Said again and again
     * until the snapshot is installed there: begin a stream unless one is under way, and call
     * member_send_install() when all of it is staged there.
     */
    void (*snapshot_wanted)(void *data, uint64_t id);
    /* Follower: makes the staged snapshot the state, durably, and the log empty behind it; then
     * calls member_installed(). */
    void (*install)(void *data, const struct log_mark *mark);
    /* Stores these bytes for member_options.lineage, before any later change of the log. They
     * are only borrowed. May be NULL. */
    void (*save_lineage)(void *data, struct bytes lineage);
    /* Something of the view, the progress of others or the configuration changed. */
    void (*changed)(void *data);
    /* Leader: this command is the first of a submission, and its data may still be extended. May
     * be NULL. */
    void (*submitting)(void *data, struct proposal *proposal);
};

struct member_options {
    struct host *host;
    const struct member_effects *effects; /* must outlive the member */
    const struct identity
        *identity; /* who this node is; must outlive the member; cluster_id may change */
    uint64_t election_timeout; /* ms */
    uint64_t heartbeat;        /* ms */
    size_t cache_size;         /* bytes of recent entries kept in memory */

    /* What was found on disk. Commands carry no data; all of it is copied. */
    uint64_t term;
    uint64_t vote;
    struct log_mark mark;
    uint64_t first_index;
    const struct log_entry *entries;
    size_t entry_count;
    struct bytes lineage;         /* as last saved; may be empty */
    struct log_position committed; /* member_last_committed() as last saved; may be zero */
    uint64_t removed_index;       /* of the view in an earlier run; 0: none */
    uint64_t applied_index;       /* of the state */
    uint64_t configuration_index; /* applied in the state; 0: none */
    const uint8_t *configuration;
    size_t configuration_size;
    bool log_only; /* it is to get IMPAIRMENT_LOG_ONLY, which the only voter cannot */
};

/*
 * Makes a member. Before member_start() the caller must make *ret_term and *ret_vote durable if
 * they differ from what it passed: a sole voter must not lead twice in one term (hazard L2).
 * -EBADMSG: a configuration on disk does not decode.
 */
int member_new(struct member **ret, const struct member_options *options, uint64_t *ret_term,
               uint64_t *ret_vote);
/* Without a leader, the member becomes readable only once it has applied this index. The default is
 * the end of its log. Call it before member_start(). */
void member_set_required_index(struct member *member, uint64_t index);
/* Starts raft; effects and host are called from here on. A negative errno is fatal. */
int member_start(struct member *member);
/* Starts a member with an empty log again, after the caller has made this configuration durable as
 * entry 1, with the member's term or else 1. The entry is copied. */
void member_restart(struct member *member, const struct log_entry *first);
/* Ends all proposals and changes with ERROR_UNAVAILABLE. No effect may be under way. Takes NULL;
 * returns NULL. */
struct member *member_free(struct member *member);

/*
 * How much room the disk here has for what grows, in MiB, at most UINT16_MAX (which it is until
 * this is called); 0: none. Said to the leader with every answer. A leader without room hands over
 * to a voter that has some.
 */
void member_set_capacity(struct member *member, uint16_t capacity);
/* The capacity that it would have if it could write, while that is 0 although space is free. */
void member_set_unusable_capacity(struct member *member, uint16_t capacity);
/* Leader: lets followers with full disks catch up if deletes have made that possible. Call it about
 * once a second, with the size of a snapshot and the bytes that a full member keeps in reserve. */
void member_relieve_full_followers(struct member *member, uint64_t state_bytes, uint64_t reserve);
/* Bytes of free disk space, usable or not; UINT64_MAX: plenty, or not known. A member that does not
 * lead knows only its own. */
struct member_room {
    uint64_t majority; /* on a majority of the voters */
    uint64_t least;    /* on the fullest disk of the members that respond */
};
struct member_room member_room(const struct member *member);

/* The condition of the disk. All zero: it is fast. */
struct member_disk {
    uint64_t stall_ms; /* for which it has not responded; 0 unless that is abnormally long */
    uint32_t delay_ms; /* the longest recent wait, for others to compare with theirs */
    bool blocks_writes, blocks_reads; /* for so long that requests should go elsewhere */
};
void member_set_disk(struct member *member, const struct member_disk *disk);
/* Call before member_persisted(), with how long the write ran on its lane, and how much longer it
 * took to get there and back. */
void member_time_write(struct member *member, uint64_t ran_us, uint64_t waited_us);
/* Makes the next member_flush() write to the log, if only the unchanged term and vote. */
void member_probe_disk(struct member *member);

/*
 * While this member leads and fewer than `voters` voters answer, a voter that has been silent for
 * silence_ms loses its place to a non-voter that has caught up. 0: never, which it is until this is
 * called.
 */
void member_set_replacement(struct member *member, unsigned voters, uint64_t silence_ms);

/* Completions of effects. `results` has one element of result_size bytes for each applied entry. */
void member_persisted(struct member *member);
void member_applied(struct member *member, const void *results, size_t result_size);
/* Whether a proposal of this member waits for the result of an entry up to this index. */
bool member_awaits_results(const struct member *member, uint64_t index);
/* count 0: the entries are no longer in the log. */
void member_loaded(struct member *member, uint64_t cookie, uint64_t first_index,
                   const struct log_entry *entries, size_t count);
/* Whether this member lacks a state, and has a leader whose own is too old to replace its log. */
bool member_awaits_newer_state(const struct member *member);
/* Ends a load whose first entry is damaged. Returns false if the member cannot do without it. */
bool member_load_failed(struct member *member, uint64_t cookie, uint64_t first_index);

/* Follower: the state of this mark is staged, or (NULL) no longer. Only then InstallSnapshot is
 * listened to. */
void member_staged(struct member *member, const struct log_mark *mark);
/* Whether what was staged is still wanted; if not, it may be thrown away. */
bool member_has_staged(const struct member *member);
void member_installed(struct member *member);
/* Leader: everything is staged there. False: not the leader (any more), or the server needs it no
 * longer. */
bool member_send_install(struct member *member, uint64_t id, const struct log_mark *mark);
/* Leader: whether raft is still waiting for this server to install a snapshot. */
bool member_needs_snapshot(const struct member *member, uint64_t id);

/*
 * Leader: the first entry that has to stay in the log for the followers that were sent a state and
 * go on from it; UINT64_MAX: none. One that is silent, or for which the log would take more than so
 * many bytes, is not waited for.
 */
uint64_t member_log_wanted(struct member *member, uint64_t bytes);

/* The mark of what is applied now; false while nothing is, or a snapshot is being installed. */
bool member_mark_applied(const struct member *member, struct log_mark *ret);
/*
 * The mark is durable in state and log: raft counts on the log for `trailing_entries` and
 * `trailing_bytes` before it, whichever is less, and for everything from still_wanted on
 * (UINT64_MAX: nothing). Returns the first index that must stay in the log; 0: the mark came too
 * late, nothing is to be cut.
 */
uint64_t member_compacted(struct member *member, const struct log_mark *mark,
                          uint64_t trailing_entries, uint64_t trailing_bytes,
                          uint64_t still_wanted);
/* The log has been cut: it begins at first_index now. */
void member_log_cut(struct member *member, uint64_t first_index);

/* The host's time has come to member_deadline(). */
void member_tick(struct member *member);
uint64_t member_deadline(const struct member *member);
/* Submits what was proposed since the last flush, if no write is under way, and sends what links
 * have room for. */
void member_flush(struct member *member);

/*
 * A message from another member of the same cluster. `address` is its server text or any other
 * word. Other bodies than raft's and Removed are not for the member. -EBADMSG with a static reason:
 * close the link.
 */
int member_receive(struct member *member, uint64_t from, const Raftkv__V1__PeerMessage *message,
                   const char **ret_reason);
/* A part of a large message has arrived from that member. */
void member_receive_part(struct member *member, uint64_t from);
/* A later incarnation of that member has said hello. */
void member_note_restart(struct member *member, uint64_t id);

/*
 * The leader, which has made sure that it leads, says that this committed configuration does not
 * name this member, which has asked. Not believed by a member that knows of such a configuration or
 * a later one; nor by one that was told before, and waits to be added again.
 */
void member_expel(struct member *member, uint64_t configuration_index);

/*
 * Whom to have links with: the newest configuration known here, committed or not, and for a while a
 * server that was just removed, to tell it so.
 */
void member_peers(const struct member *member, struct configuration *ret);
/* Whether it is one of them. */
bool member_is_peer(const struct member *member, uint64_t id);
/* Changes whenever member_peers() would give something else. Never 0. */
uint64_t member_peers_version(const struct member *member);
/* Whether anything is being written, applied or loaded. */
bool member_busy(const struct member *member);
/* From now on no proposal or change is accepted (ERROR_UNAVAILABLE); used while stopping. */
void member_close_door(struct member *member);
