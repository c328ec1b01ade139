/*
 * The API of watches, for the interfaces (src/api) and for the node, which reports what it has
 * applied. docs/reference/protocol.md describes their behavior.
 *
 * A node that has lost its leader tells its watches so with the flag no_leader. It does not send an
 * error, because that would end the watches of older clients.
 */
#pragma once

#include "kv/kv.h"
#include "service/service.h"

enum {
    WATCH_ANSWER_BYTES =
        1024 * 1024,          /* of changes in one response; a single change may exceed it */
    WATCH_PROGRESS_MS = 5000, /* between responses that only report progress */
    /* How long the leader must be missing before watches report that; longer than an election. */
    WATCH_NO_LEADER_MS = 3000,
    /* How long a watch has to receive a large batch, even if the batch is compacted meanwhile. */
    WATCH_GRACE_MS = 10000,
};

/* A watcher is one client connection, with up to WATCHES_OF_WATCHER_MAX watches. Each watch is
 * identified by the ID of its request. */
struct watcher;
struct watcher_options {
    struct asker asker;
    struct service_client *client; /* may be NULL; must outlive the watcher */
    /* Sends a response, which is valid only during the call. An error with the ID of a watch ends
     * that watch. Any watcher_*() function may call this hook, and the hook must not call them. */
    service_reply send;
    /* Returns whether the watcher accepts more changes now. It should return true as long as the
     * client has little unread output. A response holds about WATCH_ANSWER_BYTES, unless a single
     * change is larger. If this hook has returned false, call watcher_resume() once there is space
     * again; nothing is queued meanwhile. */
    bool (*takes)(void *data);
    void *data;
    /* The watcher's watches may start at any future revision, and get their first response at
     * once. */
    bool allows_future;
    /* The watcher's clients resume at a revision that they may already have seen. If the history
     * has lost that revision, its events are rebuilt from the state, as in struct kv_gap. */
    bool resumes_early;
};
struct watcher *watcher_new(struct service *service, const struct watcher_options *options);
/* Takes ownership of a decoded watch, unwatch or watch_progress request. An invalid one gets an
 * error response. */
void watcher_handle(struct watcher *watcher, Raftkv__V1__Request *request);
/* Whether all watches of the watcher have been sent everything that this node has applied. If so,
 * *ret_revision is the applied revision; no read on this node has seen a later one. Takes constant
 * time. */
bool watcher_is_current(const struct watcher *watcher, uint64_t *ret_revision);
/* Returns an ID for the events of a response that is being sent, or 0. Responses with the same ID
 * have the same events, which can thus be encoded once for all watchers. */
uint64_t watcher_events_id(const struct watcher *watcher,
                           const Raftkv__V1__WatchResponse *response);
/* Changes the watcher's user, and ends the watches for which the new user lacks the permission. */
void watcher_set_asker(struct watcher *watcher, const struct asker *asker);
/* Reports that the watcher accepts changes again. Cheap if no watch was held back. */
void watcher_resume(struct watcher *watcher);
/* Frees the watcher and its watches, without sending anything. Accepts NULL, and returns NULL. Call
 * it before service_free(). That function ends all remaining watches with an error, and detaches
 * their watchers. */
struct watcher *watcher_free(struct watcher *watcher);

/* ---- for src/node ---- */

/* Whether service_applied() needs the changes. *ret_parts says which parts of them it needs (enum
 * kv_event_part). */
bool service_wants_changes(const struct service *service, unsigned *ret_parts);
