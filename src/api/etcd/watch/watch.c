/* Creating and ending the watches of a stream. */
#include "api/etcd/watch/watch.h"

#include <search.h>

#include "api/etcd/watch/stream.h"
#include "base/crc32c.h"
#include "service/condition.h"

static int compare_ids(const void *a, const void *b) {
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static struct etcd_watch *find_watch(const struct etcd_stream *stream, int64_t id) {
    struct etcd_watch **found = tfind(&id, &stream->by_id, compare_ids);

    return found ? *found : NULL;
}

/* ---- ending ---- */

static void free_watch(struct etcd_watch *watch) {
    watcher_free(watch->watcher);
    tdelete(watch, &watch->stream->by_id, compare_ids);
    watch->stream->count--;
    list_remove(&watch->link);
    list_remove(&watch->waiting);
    raftkv__v1__error__free_unpacked(watch->error, NULL);
    free(watch);
}

/* Tells the client that the watch is canceled. If `watch` is NULL or has not been announced yet,
 * the response refuses the create request instead. */
static void send_canceled(struct etcd_stream *stream, const struct etcd_watch *watch,
                          const char *reason) {
    bool refused = !watch || !watch->announced;
    Etcd__WatchResponse response =
        etcd_watch_response(stream, refused ? ETCD_NO_WATCH : watch->id, 0);

    response.created = refused;
    response.canceled = true;
    response.cancel_reason = without_const(reason);
    rpc_send(stream->call->rpc, &response.base);
}

static void send_compacted(struct etcd_watch *watch) {
    Etcd__WatchResponse response = etcd_watch_response(watch->stream, watch->id, 0);
    struct etcd_call *call = watch->stream->call;

    etcd_watch_announce(watch);
    response.header->revision = 0; /* there is no revision to resume from */
    response.canceled = true;
    response.compact_revision = (int64_t)watch->error->compacted_revision;
    rpc_send(call->rpc, &response.base);
}

/* Cancels the watch, with a reason in the form of a gRPC error. Clients match that form to decide
 * whether to log in again. */
static void send_denied(struct etcd_watch *watch, struct etcd_status status) {
    static const char *const names[] = {
        [RPC_INVALID_ARGUMENT] = "InvalidArgument",
        [RPC_PERMISSION_DENIED] = "PermissionDenied",
        [RPC_UNAUTHENTICATED] = "Unauthenticated",
    };
    _cleanup_free_ char *text = etcd_explain(watch->stream->call, watch->error, status.text);
    _cleanup_free_ char *reason =
        xasprintf("rpc error: code = %s desc = %s", names[status.code], text);

    send_canceled(watch->stream, watch, reason);
}

/* Reports the watch's error. Returns false if that has ended the whole stream, which makes clients
 * resume on another node. */
static bool report_error(struct etcd_watch *watch) {
    struct etcd_stream *stream = watch->stream;
    struct etcd_call *call = stream->call;
    struct etcd_status status = etcd_status_of(watch->error, &call->asker, call->has_token);
    enum error_code code = (enum error_code)watch->error->code;

    /* Unavailable ends the whole stream, except when a limit has refused one of several watches.
     * The client's retries of that watch would interrupt the others again and again. */
    if (status.code == RPC_UNAVAILABLE && (code != ERROR_BUSY || stream->count == 1)) {
        etcd_fail(call, status.code, status.text);
        return false;
    }
    if (code == ERROR_COMPACTED)
        send_compacted(watch);
    else if (code == ERROR_UNAUTHENTICATED || code == ERROR_PERMISSION_DENIED)
        send_denied(watch, status);
    else
        send_canceled(stream, watch, watch->error->message);
    if (stream->split.watch == watch)
        etcd_stream_end_split(stream);
    free_watch(watch);
    return true;
}

static void cancel_watch(struct etcd_stream *stream, int64_t id) {
    struct etcd_watch *watch = find_watch(stream, id);

    if (!watch)
        return;
    send_canceled(stream, watch, "");
    free_watch(watch);
}

/* ---- creating ---- */

static ProtobufCBinaryData key_of(const Etcd__WatchCreateRequest *request) {
    return request->key.len > 0 ? request->key : bytes_field("", 1);
}

static const char *validate(const struct etcd_stream *stream,
                            const Etcd__WatchCreateRequest *request) {
    if (request->start_revision < 0 && stream->call->etcd->settings.access_rules)
        return ETCD_COMPACTED;
    if (etcd_ends_before(key_of(request), request->range_end, key_of(request)))
        return "mvcc: watcher range is empty";
    if (request->watch_id != 0 && find_watch(stream, request->watch_id))
        return "mvcc: duplicate watch ID provided on the WatchStream";
    if (request->watch_id == ETCD_NO_WATCH)
        return "The watch ID -1 is reserved for progress responses. Choose another one.";
    for (size_t i = 0; i < request->n_filters; i++)
        if ((unsigned)request->filters[i] > ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE)
            return "The watch has an unknown filter. Use NOPUT or NODELETE.";
    if (stream->count >= WATCHES_OF_WATCHER_MAX)
        return "This stream has reached its limit of watches. Cancel some, or open another stream.";
    return NULL;
}

static int64_t generate_id(struct etcd_stream *stream) {
    while (find_watch(stream, stream->next_id))
        stream->next_id++;
    return stream->next_id++;
}

static struct etcd_watch *new_watch(struct etcd_stream *stream,
                                    const Etcd__WatchCreateRequest *request) {
    struct etcd_watch *watch = xcalloc(1, sizeof *watch);

    watch->id = request->watch_id != 0 ? request->watch_id : generate_id(stream);
    watch->stream = stream;
    watch->progress_notify = request->progress_notify;
    watch->fragment = request->fragment;
    list_init(&watch->waiting);
    list_append(&stream->watches, &watch->link);
    if (!tsearch(watch, &stream->by_id, compare_ids))
        abort(); /* out of memory */
    stream->count++;
    return watch;
}

/*
 * Returns the first revision of a watch. If none is requested, the watch starts after every write
 * that this node has acknowledged. A node that has not caught up since its restart does not know
 * that revision, so this returns 0, which the service refuses.
 */
static uint64_t start_revision(const struct etcd *etcd, int64_t requested) {
    if (requested != 0)
        return (uint64_t)MAX(requested, 1);
    return service_refuses(etcd->service, USE_CURRENT_REVISION) ? 0 : etcd_revision(etcd) + 1;
}

static void start_watch(struct etcd_watch *watch, const Etcd__WatchCreateRequest *request) {
    ARENA_ON_STACK(arena, 512);
    ProtobufCBinaryData key = key_of(request);
    Raftkv__V1__KeyRange *range = etcd_range(&arena, key, request->range_end);
    Raftkv__V1__WatchRequest native = RAFTKV__V1__WATCH_REQUEST__INIT;

    watch->start_revision = start_revision(watch->stream->call->etcd, request->start_revision);
    if (request->range_end.len == 0) {
        native.keys = &key;
        native.n_keys = 1;
    } else {
        native.ranges = &range;
        native.n_ranges = 1;
    }
    native.from_revision = watch->start_revision;
    native.previous = request->prev_kv;
    for (size_t i = 0; i < request->n_filters; i++)
        if (request->filters[i] == ETCD__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT)
            native.without_puts = true;
        else
            native.without_deletes = true;
    watch->muted = native.without_puts && native.without_deletes;
    if (watch->muted)
        native.without_deletes = native.previous = false;
    watch->watcher = etcd_start_watcher(watch->stream->call, &native, etcd_watch_receive,
                                        etcd_watch_takes, watch);
}

/* Whether the node refuses watches for a reason that may last. A stop or a repair in progress does
 * not count, because both end by themselves and clients can wait. */
static bool may_refuse_forever(const struct etcd *etcd) {
    const struct node_condition condition = service_condition(etcd->service);

    return condition_refuses(condition, USE_WATCH) && !condition.repair_proceeds &&
           !condition_has(condition, OBSTACLE_STOPPING);
}

/* Tracks a connection's repeated attempts to create one watch that the node refuses. */
struct retries {
    uint32_t checksum;    /* of its key and start revision */
    uint64_t first, last; /* loop time */
};

/*
 * Records a refused watch, and returns whether the client has been retrying it here for
 * RETRYING_MS. A client with another usable endpoint would not do that. The Go client retries
 * forever without telling the program, so a Mutex would keep its place in the queue and never take
 * the lock.
 */
static bool has_no_other_endpoint(struct etcd_call *call, const Etcd__WatchCreateRequest *request) {
    enum { PAUSE_MS = 2000, RETRYING_MS = 5000 };
    uint32_t checksum =
        crc32c((uint32_t)request->start_revision, key_of(request).data, key_of(request).len);
    struct retries *retries = rpc_connection_data(call->rpc);
    uint64_t now = uv_now(call->etcd->tick.loop);

    if (!retries) {
        retries = xcalloc(1, sizeof *retries);
        rpc_set_connection_data(call->rpc, retries, free);
    }
    if (now - retries->last > PAUSE_MS)
        *retries = (struct retries){.checksum = checksum, .first = now};
    if (retries->checksum == checksum)
        retries->last = now;
    return retries->last - retries->first >= RETRYING_MS;
}

/* Answers at once, because clients match `created` responses to their requests by order. */
static void create_watch(struct etcd_stream *stream, const Etcd__WatchCreateRequest *request) {
    const char *refusal = validate(stream, request);
    struct etcd_watch *watch;

    if (refusal) {
        send_canceled(stream, NULL, refusal);
        return;
    }
    watch = new_watch(stream, request);
    start_watch(watch, request);
    if (!watch->error) {
        etcd_watch_announce(watch);
    } else if (may_refuse_forever(stream->call->etcd) &&
               has_no_other_endpoint(stream->call, request)) {
        send_canceled(stream, watch, watch->error->message);
        free_watch(watch);
    } else {
        report_error(watch);
    }
}

/* ---- the stream ---- */

static void resume_held(struct etcd_call *call) {
    struct etcd_stream *stream = call->data;

    LIST_DRAIN (struct etcd_watch, watch, &stream->held, waiting)
        watcher_resume(watch->watcher);
}

static void task_work(struct etcd_task *task) {
    struct etcd_stream *stream = container_of(task, struct etcd_stream, task);
    struct list *element;

    if (stream->split.watch) {
        if (stream->split.watch->error)
            report_error(stream->split.watch);
        return;
    }
    while ((element = list_pop(&stream->ended)))
        if (!report_error(container_of(element, struct etcd_watch, waiting)))
            return;
    resume_held(stream->call);
    etcd_progress_answer(stream);
    if (stream->half_closed && stream->count == 0)
        etcd_finish(stream->call);
}

static void on_message(struct rpc_call *rpc, const ProtobufCMessage *message) {
    const Etcd__WatchRequest *request = (const Etcd__WatchRequest *)message;
    const struct etcd_call *call = rpc_data(rpc);

    if (request->request_case == ETCD__WATCH_REQUEST__REQUEST_CREATE_REQUEST)
        create_watch(call->data, request->create_request);
    else if (request->request_case == ETCD__WATCH_REQUEST__REQUEST_CANCEL_REQUEST)
        cancel_watch(call->data, request->cancel_request->watch_id);
    else if (request->request_case == ETCD__WATCH_REQUEST__REQUEST_PROGRESS_REQUEST)
        etcd_progress_request(call->data);
}

/* After the client has closed its side, the stream ends as soon as it has no watch. It cannot end
 * earlier, because many clients, such as all JSON clients, close their side right after creating a
 * watch. It must not stay open longer either: some clients never reset a closed stream, so the
 * stream would count against their limit of streams forever. */
static void on_half_closed(struct rpc_call *rpc) {
    const struct etcd_call *call = rpc_data(rpc);
    struct etcd_stream *stream = call->data;

    stream->half_closed = true;
    etcd_schedule(call->etcd, &stream->task);
}

static void release(struct etcd_call *call) {
    struct etcd_stream *stream = call->data;
    struct list *element;

    while ((element = list_pop(&stream->watches)))
        free_watch(container_of(element, struct etcd_watch, link));
    etcd_stream_drop_collected(stream);
    list_remove(&stream->task.link);
}

static void on_open(struct rpc_call *rpc) {
    struct etcd_call *call = etcd_call_open(rpc);
    struct etcd_stream *stream;

    if (!call)
        return;
    call->data = stream = etcd_alloc(call, sizeof *stream);
    call->release = release;
    call->writable = resume_held;
    call->tick = etcd_progress_tick;
    stream->call = call;
    list_init(&stream->watches);
    list_init(&stream->held);
    list_init(&stream->ended);
    etcd_task_init(&stream->task, task_work);
}

const struct rpc_method etcd_watch_methods[] = {
    {
        .path = "/etcdserverpb.Watch/Watch",
        .json_paths = {"watch"},
        .kind = RPC_BIDIRECTIONAL,
        .request = &etcd__watch_request__descriptor,
        .open = on_open,
        .message = on_message,
        .half_closed = on_half_closed,
        .writable = etcd_call_writable,
        .cancelled = etcd_call_cancelled,
    },
    {0},
};
