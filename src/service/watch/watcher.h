/* The API of watches, for the interfaces (src/api) and for the node, which reports what it has
 * applied. docs/reference/protocol.md describes their behavior. */
#pragma once

#include "kv/kv.h"
#include "service/service.h"

enum {
    WATCH_ANSWER_BYTES =
        1024 * 1024,           /* of changes in one response; a single change may exceed it */
    WATCH_PROGRESS_MS = 5000,  /* between responses that only report progress */
    WATCH_NO_LEADER_MS = 3000, /* before it is reported; longer than a normal election */
    WATCH_GRACE_MS = 10000,    /* to receive a large batch, even if it is compacted meanwhile */
};

/* A watcher is one client connection, with up to WATCHES_OF_WATCHER_MAX watches. Each watch is
 * identified by the ID of its request. */
struct watcher;
struct watcher_options {
    struct asker asker;
    struct service_client *client; /* may be NULL; must outlive the watcher */
    /* Sends a response, which is valid only during the call. An error with the ID of a watch ends
     * that watch. The functions below may call this, and it must not call any of them. */
    service_reply send;
    /* Whether the watcher accepts more changes now, as it should while little output is unread. A
     * response holds about WATCH_ANSWER_BYTES, unless a single change is larger. After returning
     * false, call watcher_resume() when that changes; nothing is queued meanwhile. */
    bool (*takes)(void *data);
    void *data;
    /* Its watches may start at any future revision: they get their first response at once. */
    bool allows_future;
    /* Its clients resume at a revision that they may already have seen. If the history has lost
     * that revision, its events are rebuilt from the state, as in struct kv_gap. */
    bool resumes_early;
};
struct watcher *watcher_new(struct service *service, const struct watcher_options *options);
/* Takes ownership of a decoded watch, unwatch or watch_progress request. An invalid one gets an
 * error response. */
void watcher_handle(struct watcher *watcher, Raftkv__V1__Request *request);
/* Whether all its watches have been sent everything that this node has applied, which is then
 * *ret_revision. That is at least the revision of any read on this node. Takes constant time. */
bool watcher_is_current(const struct watcher *watcher, uint64_t *ret_revision);
/* For a response that is being sent: a number that only responses with the same events have, so
 * that these can be encoded once for all watchers. 0: there is none. */
uint64_t watcher_events_id(const struct watcher *watcher,
                           const Raftkv__V1__WatchResponse *response);
/* Changes the watcher's user, and ends the watches that the new user is not allowed. */
void watcher_set_asker(struct watcher *watcher, const struct asker *asker);
/* Reports that the watcher accepts changes again. Cheap if no watch was held back. */
void watcher_resume(struct watcher *watcher);
/* Frees the watcher and its watches, without sending anything. Accepts NULL, and returns NULL. Call
 * it before service_free(), which ends all watches with an error and detaches the watchers. */
struct watcher *watcher_free(struct watcher *watcher);

/* ---- for src/node ---- */

/* Whether service_applied() needs the changes, and which parts of them (enum kv_event_part). */
bool service_wants_changes(const struct service *service, unsigned *ret_parts);
