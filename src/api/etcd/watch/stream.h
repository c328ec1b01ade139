/*
 * One Watch call. Each of its watches has a native watcher of its own, so that the stream can hold
 * back some watches while it serves another.
 *
 * While the client does not read, the adapter refuses further events from the watchers. The service
 * delivers events through a callback, which must not call the service in turn. So the adapter
 * cancels or resumes a watcher later, in a deferred task. While a revision is sent in parts, the
 * other watches and requests of the stream wait.
 */
#pragma once

#include "api/etcd/core/call.h"
#include "service/watch/watcher.h"

enum { ETCD_NO_WATCH = -1 }; /* the watch_id of a response that belongs to no watch */

struct etcd_watch {
    int64_t id; /* first, so that an ID can be the key of a search */
    struct etcd_stream *stream;
    struct watcher *watcher;
    struct list link;    /* in stream->watches */
    struct list waiting; /* in stream->held or stream->ended, or in no list */
    uint64_t start_revision;
    uint64_t sent_revision; /* of the last events or progress notification */
    uint64_t quiet_ms;      /* since the last events or progress notification */
    bool announced;         /* `created` has been sent */
    bool progress_notify, fragment;
    bool muted;               /* its filters exclude all events */
    Raftkv__V1__Error *error; /* why the native watch has ended; NULL while it runs */
};

/* A revision that arrives in several native responses. Nothing else is sent meanwhile. */
struct etcd_split_revision {
    struct etcd_watch *watch; /* NULL: there is none */
    bool fragmented;          /* some of the revision's events have been sent as a fragment */
    struct buffer events;     /* pointers to the events collected so far */
    struct arena arena;       /* the memory of the collected events */
    size_t bytes;
};

struct etcd_stream {
    struct etcd_call *call;
    struct list watches;
    void *by_id; /* for tsearch() */
    size_t count;
    int64_t next_id;
    bool half_closed;      /* the client sends no more requests */
    struct list held;      /* watches whose events were held back; they must be resumed */
    struct list ended;     /* watches whose error the client has not been sent yet */
    struct etcd_task task; /* serves `held`, `ended` and the progress requests */
    struct etcd_split_revision split;
    unsigned progress_requests; /* the number of unanswered progress requests */
    uint64_t progress_revision; /* the revision that the answer to progress requests must reach */
    unsigned progress_polls;    /* quick retries that are left */
};

/* ---- events.c ---- */

/* A response with only an ID and a header; see etcd_header(). */
Etcd__WatchResponse etcd_watch_response(struct etcd_stream *stream, int64_t id, uint64_t revision);
/* The callbacks of a watch's native watcher. */
bool etcd_watch_takes(void *data);
void etcd_watch_receive(void *data, const Raftkv__V1__Response *response);
/* Sends `created`, unless that has been done. */
void etcd_watch_announce(struct etcd_watch *watch);
void etcd_stream_drop_collected(struct etcd_stream *stream);
/* Lets the other watches and the requests continue after a split revision. */
void etcd_stream_end_split(struct etcd_stream *stream);

/* ---- progress.c ---- */

void etcd_progress_request(struct etcd_stream *stream);
/* Answers the progress requests if no watch is behind. */
void etcd_progress_answer(struct etcd_stream *stream);
void etcd_progress_tick(struct etcd_call *call);
