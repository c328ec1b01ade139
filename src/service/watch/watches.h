/*
 * The structures that the files of this folder share. Every node serves watches from its own state.
 *
 * watch.c          the feature's hooks: timers, applied batches, statistics
 * watcher.c        watchers, and the rights of their users
 * watches.c        one watch: its phases, its responses and its end
 * watch_begin.c    the requests that start and cancel watches
 * watch_early.c    watches that wait for a future revision
 * watch_index.c    finds the watches of a key
 * watch_feed.c     delivers changes from an applied batch or from the history
 * watch_history.c  reads the history for watches that are behind
 * watch_slices.c   keeps what was read last, and delivers it to the watches that can use it
 * watch_gap.c      resumes watches that start at a compacted revision but have missed nothing
 * watch_grace.c    retains the history for watches that a large batch has left behind
 * watch_defer.c    keeps waiters for locks from blocking while the node must not use its state
 *
 * Each watch is in the list of its phase. watches.c has the table of transitions.
 *
 * WATCH_NEW        is being created, and is in no list yet
 * WATCH_EARLY      starts at a revision that this node has not applied yet
 * WATCH_LIVE       has received all that is applied, and gets each new batch
 * WATCH_BEHIND     reads the history, starting at `next`
 * WATCH_HELD       is behind, and waits until its watcher accepts more; only `next` is kept
 * WATCH_IN_GAP     `next` has been compacted; waits to learn whether it has missed anything
 * WATCH_SUSPENDED  waits until the node knows the current roles
 * WATCH_DEFERRED   belongs to a lock, and the node cannot serve it
 * WATCH_ENDED      has no watcher, and waits for its ranges to be removed from the index
 */
#pragma once

#include "kv/mvcc/gaps.h"
#include "base/list.h"
#include "service/core/quotas.h"
#include "service/watch/watch_index.h"
#include "service/watch/watcher.h"

enum watch_phase {
    WATCH_NEW,
    WATCH_EARLY,
    WATCH_LIVE,
    WATCH_BEHIND,
    WATCH_HELD,
    WATCH_IN_GAP,
    WATCH_SUSPENDED,
    WATCH_DEFERRED,
    WATCH_ENDED
};

/* Each filter has its own index, so that a change costs nothing for watches that filter it out. */
enum watch_filter { WATCH_ALL, WATCH_PUTS, WATCH_DELETES, WATCH_FILTERS };

struct watch;

struct watch_range {
    struct watched_range range;
    struct watch *watch;
};

struct watch {
    struct watcher *watcher;
    uint64_t id;
    enum watch_phase phase;
    struct list link; /* in the list of its phase */
    struct list of_watcher;
    /* The first change that has not been sent. A live watch has received all that is applied, so
     * for it this is only a lower bound. */
    struct kv_position next; /* owns its key: see watch_set_next() */
    uint64_t sent;           /* the last revision reported; all changes up to it were sent */
    uint64_t sent_at;        /* host time */
    uint64_t requested_at;   /* host time */
    uint64_t expires_at;     /* WATCH_EARLY: host time */
    bool begun;              /* its first response has been sent */
    bool no_leader;          /* the value of no_leader in its last response */
    bool more;               /* its last response left a revision incomplete */
    bool without_puts, without_deletes;
    bool of_lock;             /* see watch_is_of_lock() */
    unsigned parts;           /* enum kv_event_part */
    uint64_t slice;           /* the number of a slice of the history that has its events */
    uint64_t read_to;         /* the revision at which the last slice that it used ends; 0: none */
    uint64_t suspended_until; /* WATCH_SUSPENDED, WATCH_DEFERRED: host time at which it fails */
    struct kv_gap *gap; /* WATCH_IN_GAP: its entry in the job that checks it; NULL: none yet */

    struct kv_pin grace; /* see watch_grace.c */

    /* Used while a feed is delivered (watch_feed.c): */
    uint32_t first_match, last_match; /* positions among the feed's matches, from 1; 0: none */
    struct watch *next_matched;
    uint64_t stopped_in; /* the number of the last feed that it has received only in part */

    size_t bytes; /* of its keys and ranges */
    struct quota_charge charge;
    size_t range_count;
    struct watch_range ranges[]; /* followed by the bytes of their keys */
};

struct watcher {
    struct service *service; /* NULL once the service is freed */
    struct watcher_options options;
    struct list link; /* of watches->watchers */
    struct list watches, held;
    size_t count;
    size_t live; /* the number of its live watches */
    size_t progress_requests;
    void *by_id;    /* a tree of tsearch(3) */
    uint64_t feed;  /* the last feed that matched one of its watches */
    size_t matches; /* the number of matches in that feed */
};

/* Events to be delivered: all events before `end` that the receiving watches want. */
struct watch_feed {
    const struct kv_event *events;
    size_t count;
    struct kv_position end;
};

/* A part of the history, with the events of some keys. */
struct watch_slice {
    uint64_t number;
    struct kv_position from;
    struct kv_event_slice content;
    /* holds copies of the keys of `from` and the interests, as watches may end */
    struct arena keys;
    uint64_t used_at; /* host time */
};

enum { WATCH_SLICES_MAX = 32 };

struct watch_slices {
    struct watch_slice *items[WATCH_SLICES_MAX]; /* in the order in which they were read */
    size_t count, bytes;
    bool may_serve; /* some watch that is behind may be able to use one of the slices */
};

struct watch_history {
    struct history_job *job; /* in flight; NULL: none */
    uint64_t reads;          /* started so far */
    uint64_t applied;        /* the revision of the state that was read last */
    unsigned postponed;      /* turns for which the next read has waited */
    /* A catch-up that starts before this revision is long: it has been seen to take several
     * slices. */
    uint64_t long_before;
    uint64_t gather_until; /* host time; see watch_history_gather() */
    /* A watch of the next tenant starts the next slice. If false, the watch that is farthest behind
     * does. */
    bool is_tenants_turn;
    bool is_gathering; /* all watches that are behind wait until gather_until */
};

struct gap_job;
struct watch_match;
struct watch_answer;

struct watches {
    struct watch_index indexes[WATCH_FILTERS];
    struct list watchers;
    struct list early, behind, suspended, deferred, ended;
    uint64_t early_revision; /* no early watch starts before this revision */
    uint64_t early_expiry;   /* no early watch times out before this host time */
    struct list live;        /* sorted by the time of the last response */
    uint64_t newest;         /* live watches have received all changes up to this revision */
    size_t count, bytes;
    size_t with_values;   /* the number of watches that want values */
    size_t with_previous; /* the number of watches that want previous values */
    uint64_t events;      /* sent so far */

    uint64_t leader_check_at; /* host time */
    uint64_t no_leader_at;    /* host time at which to set no_leader; 0: there is a leader */
    bool no_leader;

    /* watch_progress.c */
    struct list progress;
    size_t progress_requests;

    /* watch_feed.c */
    struct watch_match *matches;
    struct watch_answer *answer;
    uint64_t feeds, answers;

    struct watch_history history;
    struct watch_slices slices;

    /* watch_gap.c */
    struct list in_gap;
    struct gap_job *gap_job; /* in flight; NULL: none */

    /* watch_grace.c */
    struct kv_pin next_batch; /* pins the revision `newest` while there are watches */
    uint64_t before_batch;    /* the revision before the latest batch */
};

/* watch_defer.c */
/* Whether the request has the form that locks use to wait until keys are deleted. */
bool watch_is_of_lock(const Raftkv__V1__WatchRequest *request);
void watch_defer(struct watch *watch);
void watches_expire_deferred(struct service *service);

/* watch_early.c */
/* Starts the early watches whose revision this node has reached. */
void watches_settle_early(struct service *service);
/* Fails the early watches whose request has timed out. Due at watches->early_expiry. */
void watches_expire_early(struct service *service, uint64_t now);

/* watcher.c */
/* Ends the watches for which their users have lost the permission. */
void watches_check_rights(struct service *service);

/* watches.c */
/* Adds a watch to its watcher and to the index. The watch and its ranges must be one allocation. */
void watch_add(struct watch *watch);
/* Ends a watch without a response. It must not be used afterwards. */
void watch_remove(struct watch *watch);
/* Frees ended watches, until about `ranges` of their ranges have left the index. One connection may
 * leave a million ranges behind, too many for one turn of the loop. */
void watches_sweep(struct watches *watches, size_t ranges);
/* Returns NULL if the watcher has no watch with this ID. */
struct watch *watcher_find(const struct watcher *watcher, uint64_t id);
/* Answers a request with an error. */
void watcher_send_error(struct watcher *watcher, uint64_t id, const struct failure *failure,
                        uint64_t resume_revision);
/* The first revision that has not been sent completely. */
uint64_t watch_resume_revision(const struct watch *watch);
/* These return the events that the watch still wants from its range with the index `range`. The
 * result of watch_interest() points to the watch's keys; watch_copy_interest() copies the keys into
 * `memory`. */
struct kv_interest watch_interest(const struct watch *watch, size_t range);
struct kv_interest watch_copy_interest(const struct watch *watch, size_t range,
                                       struct arena *memory);
struct bytes watch_copy_key(struct bytes key, struct arena *memory);

void watch_move_to(struct watch *watch, enum watch_phase phase);
void watch_send(struct watch *watch, Raftkv__V1__WatchResponse *response);
/* Whether the watch's watcher accepts another response now. If not, watcher_resume() is called once
 * it does. */
bool watch_takes_more(const struct watch *watch);
/* Whether a live watch needs a progress response, and can accept one. */
bool watch_needs_progress(const struct watch *watch);
/* Tells the client that the watch has been sent everything up to `revision`. */
void watch_send_progress(struct watch *watch, uint64_t revision);
/* Sends the watch's first response, unless it has been sent already. That response confirms that
 * the history reaches back far enough. */
void watch_confirm(struct watch *watch);
/* Sets watch->next, and copies its key. */
void watch_set_next(struct watch *watch, struct kv_position next);
/* Moves a watch to the phase that matches watch->next. */
void watch_settle(struct watch *watch);
/* Like watch_settle(), for a new or resumed watch, which may be early. */
void watch_start(struct watch *watch);
/* Ends a watch with an error. `resume_revision` tells the client where a new watch can resume; 0 if
 * it cannot. */
void watch_end(struct watch *watch, const struct failure *failure, uint64_t resume_revision);
/* Ends a watch whose next changes have been compacted. */
void watch_end_compacted(struct watch *watch);

/* watch_feed.c */
/* Delivers an applied batch to the live watches. */
void watch_feed_give(struct service *service, const struct watch_feed *feed);
/* Delivers the next events of a slice to a watch that is behind, and advances its position. The
 * caller then calls watch_settle(). Returns the work done, in bytes of events. */
size_t watch_feed_give_slice(struct watch *watch, const struct watch_slice *slice);

/* watch_history.c */
/* Serves the watches that are behind, and reads the next slice if they need one. It runs at the end
 * of each turn of the loop, so that the watches of one connection continue together. */
void watch_history_advance(struct service *service);
/* Delays a new watch that is far behind if the history was just read for others. More such watches
 * are likely to follow, and they can then share one read. */
void watch_history_gather(struct watch *watch);
uint64_t watch_history_deadline(const struct service *service);
void watch_history_tick(struct service *service, uint64_t now);
void watch_history_deinit(struct service *service);

/* watch_slices.c */
void watch_slice_free(struct watch_slice *slice);
/* Takes ownership of the slice. */
void watch_slices_add(struct service *service, struct watch_slice *slice);
/* Delivers events to the watches that are behind. Leaves `may_serve` set if there is more to do. */
void watch_slices_serve(struct service *service);
uint64_t watch_slices_deadline(const struct watch_slices *slices);
/* Drops the slices that have not been used for a while, or all slices if `now` is UINT64_MAX. */
void watch_slices_expire(struct watch_slices *slices, uint64_t now);

/* watch_gap.c */
/* Moves a watch whose next change has been compacted to WATCH_IN_GAP. Ends it instead if it has
 * received only a part of a revision. */
void watch_gap_enter(struct watch *watch);
/* Starts to check the watches in WATCH_IN_GAP, unless a check is in flight. */
void watch_gap_advance(struct service *service);
void watch_gap_deinit(struct service *service);

/* watch_grace.c */
/* Updates the pin watches->next_batch. Call it when `newest` changes, and when the first watch
 * starts or the last one ends. */
void watch_grace_follow(struct service *service);
/* Pins the batch that is being delivered, for WATCH_GRACE_MS. Call it for a live watch that has to
 * read this batch from the history. */
void watch_grace_begin(struct watch *watch);
bool watch_is_in_grace(const struct watch *watch);
/* Whether the watch's next change is known to be compacted, and no grace period retains it. */
bool watch_is_compacted(const struct watch *watch);

/* watch_suspend.c */
/* Suspends a watch: it gets no events, and its rights are not checked, until the node knows the
 * roles. */
void watch_suspend(struct watch *watch);
/* Suspends or resumes all watches after service->roles.known has changed. */
void watches_follow_roles(struct service *service);
/* Fails the watches that have been suspended for too long. Runs with each check of the leader, and
 * has no deadline of its own. */
void watches_expire_suspended(struct service *service);

/* watch_progress.c */
void watch_progress_request(struct watcher *watcher, const Raftkv__V1__Request *message,
                            uint64_t expires_at);
/* Answers the progress requests that need not wait any longer. */
void watch_progress_answer(struct service *service);
/* Drops the progress requests of a watcher that is being freed. */
void watch_progress_cancel(struct watcher *watcher);
