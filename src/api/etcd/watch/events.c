/*
 * Clients resume a watch after the revision of the last event that they got, so a revision must
 * reach them as a whole. If a revision arrives in several native responses, its events are
 * collected into one message. They are sent as fragments instead if they are too large for that, or
 * if the client has asked for fragments. The Go client joins fragments even if it has not asked for
 * them, but only if no other response comes between them.
 */
#include "api/etcd/watch/stream.h"

#include "proto/encode.h"

enum {
    COLLECTED_MAX = 16 * 1024 * 1024,
    /* Events of up to this many bytes are encoded only once for several watches. The latest
     * encoding is kept until there are other events, so it must not be large. */
    SHARED_MAX = 256 * 1024,
};

Etcd__WatchResponse etcd_watch_response(struct etcd_stream *stream, int64_t id, uint64_t revision) {
    Etcd__WatchResponse response;

    etcd__watch_response__init(&response);
    response.header = etcd_header(stream->call, revision);
    response.watch_id = id;
    return response;
}

void etcd_watch_announce(struct etcd_watch *watch) {
    Etcd__WatchResponse response;

    if (watch->announced)
        return;
    watch->announced = true;
    response = etcd_watch_response(watch->stream, watch->id, 0);
    response.created = true;
    rpc_send(watch->stream->call->rpc, &response.base);
}

bool etcd_watch_takes(void *data) {
    struct etcd_watch *watch = data;
    struct etcd_stream *stream = watch->stream;

    if ((!stream->split.watch || stream->split.watch == watch) &&
        rpc_has_capacity(stream->call->rpc))
        return true;
    if (list_empty(&watch->waiting))
        list_append(&stream->held, &watch->waiting);
    return false;
}

static Etcd__Event *convert_event(struct arena *arena, const Raftkv__V1__Event *native) {
    Etcd__Event *event = ETCD_NEW(arena, event);

    if (native->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_DELETE)
        event->type = ETCD__EVENT__EVENT_TYPE__DELETE;
    event->kv = etcd_item(arena, native->item);
    if (!native->previous_lost)
        event->prev_kv = etcd_item(arena, native->previous);
    return event;
}

void etcd_stream_drop_collected(struct etcd_stream *stream) {
    struct etcd_split_revision *split = &stream->split;

    buffer_deinit(&split->events);
    arena_deinit(&split->arena);
    *split = (struct etcd_split_revision){.watch = split->watch};
    etcd_unreserve(stream->call);
}

/* Sets the events of a response to the collected ones, followed by those of `native`. */
static void add_events(Etcd__WatchResponse *response, struct arena *arena, struct bytes collected,
                       const Raftkv__V1__WatchResponse *native) {
    response->n_events = collected.size / sizeof(void *);
    response->events = etcd_pointers(arena, response->n_events + native->n_events);
    if (collected.size > 0)
        memcpy(response->events, collected.data, collected.size);
    for (size_t i = 0; i < native->n_events; i++)
        response->events[response->n_events++] = convert_event(arena, native->events[i]);
}

static struct shared_bytes *encode_events(const Raftkv__V1__WatchResponse *native) {
    ARENA_ON_STACK(arena, 4096);
    Etcd__WatchResponse response;
    struct shared_bytes *encoded;
    size_t size;

    etcd__watch_response__init(&response);
    add_events(&response, &arena, (struct bytes){0}, native);
    size = encoded_size(&response.base);
    if (size == 0 || size > SHARED_MAX)
        return NULL;
    encoded = shared_bytes_new(size);
    encode_into(&response.base, encoded->data, size);
    return encoded;
}

/* Returns true if etcd->encoded_events holds the events of `native`. It does if the previous watch
 * got the same events, and their size is at most SHARED_MAX. */
static bool share_events(const struct etcd_watch *watch, const Raftkv__V1__WatchResponse *native) {
    struct etcd *etcd = watch->stream->call->etcd;
    uint64_t id = watcher_events_id(watch->watcher, native);

    if (id != etcd->events_id)
        etcd->encoded_events = shared_bytes_unref(etcd->encoded_events);
    else if (id != 0 && !etcd->encoded_events)
        etcd->encoded_events = encode_events(native);
    etcd->events_id = id;
    return etcd->encoded_events != NULL;
}

static void send_events(struct etcd_watch *watch, const Raftkv__V1__WatchResponse *native) {
    ARENA_ON_STACK(arena, 4096);
    Etcd__WatchResponse response = etcd_watch_response(watch->stream, watch->id, native->revision);
    struct etcd_stream *stream = watch->stream;
    const struct buffer *collected = &stream->split.events;
    struct rpc_call *rpc = stream->call->rpc;

    response.fragment = native->more;
    if (collected->size == 0 && !rpc_is_json(rpc) && share_events(watch, native)) {
        rpc_send_with(rpc, &response.base, stream->call->etcd->encoded_events);
    } else {
        add_events(&response, &arena, buffer_bytes(collected), native);
        rpc_send(rpc, &response.base);
    }
    if (collected->size > 0)
        etcd_stream_drop_collected(stream);
    stream->split.fragmented = native->more;
    watch->sent_revision = native->revision;
    watch->quiet_ms = 0;
}

/* Keeps a copy of the events until their revision is complete. Returns false if they must be sent
 * as a fragment instead. */
static bool collect(struct etcd_watch *watch, const Raftkv__V1__WatchResponse *native) {
    struct etcd_split_revision *split = &watch->stream->split;
    size_t bytes;

    if (watch->fragment || split->fragmented)
        return false;
    bytes = etcd_copy_size(&native->base, native->n_events);
    if (split->bytes + bytes > COLLECTED_MAX || !etcd_reserve(watch->stream->call, bytes))
        return false;
    split->bytes += bytes;
    for (size_t i = 0; i < native->n_events; i++) {
        ARENA_ON_STACK(arena, 512);
        void *event =
            message_copy_into(&split->arena, &convert_event(&arena, native->events[i])->base);

        buffer_append(&split->events, &event, sizeof event);
    }
    return true;
}

void etcd_stream_end_split(struct etcd_stream *stream) {
    etcd_stream_drop_collected(stream);
    stream->split.watch = NULL;
    etcd_schedule(stream->call->etcd, &stream->task);
    rpc_resume(stream->call->rpc);
}

static void receive_events(struct etcd_watch *watch, const Raftkv__V1__WatchResponse *native) {
    struct etcd_stream *stream = watch->stream;
    bool completes = stream->split.watch == watch && !native->more;

    if (watch->muted || (native->n_events == 0 && !completes))
        return;
    etcd_watch_announce(watch);
    if (native->more && !stream->split.watch) {
        stream->split.watch = watch;
        rpc_pause(stream->call->rpc);
    }
    if (!native->more || !collect(watch, native))
        send_events(watch, native);
    if (completes)
        etcd_stream_end_split(stream);
}

void etcd_watch_receive(void *data, const Raftkv__V1__Response *response) {
    struct etcd_watch *watch = data;
    struct etcd_stream *stream = watch->stream;

    if (!response->error) {
        receive_events(watch, response->watch);
        return;
    }
    watch->error = message_copy(&response->error->base);
    list_remove(&watch->waiting);
    list_append(&stream->ended, &watch->waiting);
    etcd_schedule(stream->call->etcd, &stream->task);
}
