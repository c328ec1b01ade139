/*
 * watcher: watches, for those who have a door (src/api), and for the node, which says what
 * it has applied. docs/guide/watches.md has what they do.
 */
#pragma once

#include "kv/kv.h"
#include "service/service.h"

enum {
    WATCH_ANSWER_BYTES = 1024 * 1024, /* of changes in one answer; a single one may be larger */
    WATCH_PROGRESS_MS = 5000,         /* between two answers that only say how far a watch is */
    WATCH_NO_LEADER_MS = 3000,        /* until watchers are told; longer than a normal election */
    WATCH_GRACE_MS = 10000, /* to receive a large batch, even if it is compacted meanwhile */
};

/*
 * Watches. A watcher is whoever reads them at a door: one connection, with any number of watches up
 * to WATCHES_OF_WATCHER_MAX, each with the id of its request.
 */
struct watcher;
struct watcher_options {
    struct asker asker;
    struct service_client *client; /* may be NULL; must outlive the watcher */
    /*
     * An answer to one of its requests, by its id; valid during the call. An error to the id of a
     * watch is the end of that one. Called from the functions below too, and must not call any of
     * them.
     */
    service_reply send;
    /* Whether it takes more changes now, which it should while what it has not read is little: an
     * answer holds about WATCH_ANSWER_BYTES, and more only for a single larger change. Once it has
     * said no, watcher_resume() is called when it does again; nothing is kept for it until
     * then. */
    bool (*takes)(void *data);
    void *data;
    /* Its watches may start at any future revision: they get their first response at once. */
    bool allows_future;
    /* Its clients resume at a revision that they may already have seen. If the history has lost
     * that revision, its events are rebuilt from the state, as in struct kv_gap. */
    bool resumes_early;
};
struct watcher *watcher_new(struct service *service, const struct watcher_options *options);
/* Takes over a decoded request with the body watch, unwatch or watch_progress. What is wrong with
 * it is answered as an error. */
void watcher_handle(struct watcher *watcher, Raftkv__V1__Request *request);
/* Whether all its watches have been sent everything that this node has applied, which is then
 * *ret_revision. That is at least the revision of any read on this node. Takes constant time. */
bool watcher_is_current(const struct watcher *watcher, uint64_t *ret_revision);
/* Somebody else asks from now on: watches that he may not have end. */
void watcher_set_asker(struct watcher *watcher, const struct asker *asker);
/* It takes more again. Costs nothing when it always has. */
void watcher_resume(struct watcher *watcher);
/* It is gone, and its watches with it: nothing is sent any more. Takes NULL; returns NULL. Not
 * after service_free(), which ends all watches with an error, and forgets the watchers. */
struct watcher *watcher_free(struct watcher *watcher);

/* ---- for the node room (src/node) ---- */

/* Whether service_applied() has a use for the changes, and for which enum kv_event_part. */
bool service_wants_changes(const struct service *service, unsigned *ret_parts);
/* The revision that the caller must pass to kv_pin_events() in its next job on the state lane,
 * before that applies anything. */
uint64_t service_pin_events(struct service *service);
