#include "api/etcd/concurrency/concurrency.h"
#include "api/etcd/concurrency/queue.h"
#include "service/watch/watcher.h"

/* ---- Campaign, Proclaim and Resign ---- */

static void on_elected(struct etcd_call *call, const Etcd__LeaderKey *key, uint64_t revision) {
    Etcd__CampaignResponse response = ETCD__CAMPAIGN_RESPONSE__INIT;

    response.header = etcd_header(call, revision);
    response.leader = without_const(key);
    etcd_reply(call, &response.base);
}

static void handle_campaign(struct etcd_call *call) {
    const Etcd__CampaignRequest *request = call->request;
    const struct etcd_contender contender = {request->name, &request->value, request->lease,
                                             on_elected};

    etcd_queue_enter(call, &contender);
}

static bool refuses_leader(struct etcd_call *call, const Etcd__LeaderKey *leader) {
    if (leader && leader->key.len > 0)
        return false;
    etcd_fail(call, RPC_UNKNOWN, leader ? ETCD_EMPTY_KEY : "\"leader\" field must be provided");
    return true;
}

static void on_proclaimed(struct etcd_call *call, const Raftkv__V1__Response *response) {
    if (etcd_error_is(response, ERROR_COMPARE_FAILED))
        etcd_fail(call, RPC_UNKNOWN, "election: not leader");
    else if (response->error)
        etcd_queue_fail(call, response);
    else
        etcd_reply_header(call, response->put->revision);
}

static void handle_proclaim(struct etcd_call *call) {
    const Etcd__ProclaimRequest *request = call->request;
    Raftkv__V1__PutRequest put = RAFTKV__V1__PUT_REQUEST__INIT;
    Raftkv__V1__Compare leads;

    if (refuses_leader(call, request->leader))
        return;
    leads = etcd_created_at(request->leader->rev);
    put.key = request->leader->key;
    put.value = request->value;
    put.lease = (uint64_t)request->leader->lease;
    put.ignore_lease = put.lease == 0; /* a leader's key must never become permanent */
    put.only_if = &leads;
    etcd_try(call, REQUEST_OF(PUT, put, &put), on_proclaimed);
}

static void on_resigned(struct etcd_call *call, const Raftkv__V1__Response *response) {
    if (response->error && !etcd_error_is(response, ERROR_COMPARE_FAILED))
        etcd_fail_native(call, response->error);
    else
        etcd_reply_header(call, response->error ? 0 : response->delete_->revision);
}

static void handle_resign(struct etcd_call *call) {
    const Etcd__ResignRequest *request = call->request;
    Raftkv__V1__DeleteRequest native = RAFTKV__V1__DELETE_REQUEST__INIT;
    Raftkv__V1__Compare leads;

    if (refuses_leader(call, request->leader))
        return;
    leads = etcd_created_at(request->leader->rev);
    native.key = request->leader->key;
    native.only_if = &leads;
    etcd_try(call, REQUEST_OF(DELETE, delete_, &native), on_resigned);
}

/* ---- Leader ---- */

static void send_leader(struct etcd_call *call, const Raftkv__V1__KeyValue *item,
                        uint64_t revision) {
    ARENA_ON_STACK(arena, 256);
    Etcd__LeaderResponse response = ETCD__LEADER_RESPONSE__INIT;

    response.header = etcd_header(call, revision);
    response.kv = etcd_item(&arena, item);
    rpc_send(call->rpc, &response.base);
}

static void on_leader(struct etcd_call *call, const Raftkv__V1__Response *response) {
    if (response->list->n_items == 0) {
        etcd_fail(call, RPC_UNKNOWN, "election: no leader");
        return;
    }
    send_leader(call, response->list->items[0], response->list->revision);
    etcd_finish(call);
}

static void handle_leader(struct etcd_call *call) {
    const Etcd__LeaderRequest *request = call->request;

    etcd_submit(call, REQUEST_OF(LIST, list, etcd_queue_head(call, request->name)), on_leader);
}

/* ---- Observe: reads the leader, and follows the queue until the leader's key is deleted ---- */

struct observer {
    struct etcd_call *call;
    Raftkv__V1__ListRequest *head;
    struct buffer leader; /* the leader's key; empty: there is none */
    struct watcher *watcher;
    Raftkv__V1__Error *watch_error;
    struct etcd_task task; /* scheduled while `leader` is out of date */
};

static void report_leader(struct observer *observer, const Raftkv__V1__KeyValue *item,
                          uint64_t revision) {
    if (observer->leader.size == 0)
        buffer_append(&observer->leader, item->key.data, item->key.len);
    send_leader(observer->call, item, revision);
}

static void on_changes(void *data, const Raftkv__V1__Response *response) {
    struct observer *observer = data;

    if (response->error) {
        if (!etcd_error_is(response, ERROR_COMPACTED))
            observer->watch_error =
                message_copy_into(rpc_arena(observer->call->rpc), &response->error->base);
        etcd_schedule(observer->call->etcd, &observer->task);
        return;
    }
    for (size_t i = 0; i < response->watch->n_events && list_empty(&observer->task.link); i++) {
        ProtobufCBinaryData leader = bytes_field(observer->leader.data, observer->leader.size);
        const Raftkv__V1__Event *event = response->watch->events[i];

        if (leader.len > 0 && etcd_compare_keys(leader, event->item->key) != 0)
            continue;
        if (event->kind == RAFTKV__V1__EVENT_KIND__EVENT_KIND_PUT)
            report_leader(observer, event->item, event->item->modify_revision);
        else
            etcd_schedule(observer->call->etcd, &observer->task);
    }
}

static bool takes_changes(void *data) {
    const struct observer *observer = data;

    return rpc_has_capacity(observer->call->rpc);
}

static void on_head(struct etcd_call *call, const Raftkv__V1__Response *response) {
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT, *ranges = &range;
    Raftkv__V1__WatchRequest watch = RAFTKV__V1__WATCH_REQUEST__INIT;
    struct observer *observer = call->data;

    if (response->list->n_items > 0)
        report_leader(observer, response->list->items[0], response->list->revision);
    range.prefix = observer->head->prefix;
    watch.ranges = &ranges;
    watch.n_ranges = 1;
    watch.from_revision = response->list->revision + 1;
    observer->watcher = etcd_start_watcher(call, &watch, on_changes, takes_changes, observer);
}

static void read_head(struct etcd_task *task) {
    struct observer *observer = container_of(task, struct observer, task);

    observer->watcher = watcher_free(observer->watcher);
    observer->leader.size = 0;
    if (observer->watch_error)
        etcd_fail_native(observer->call, observer->watch_error);
    else
        etcd_submit(observer->call, REQUEST_OF(LIST, list, observer->head), on_head);
}

static void resume_observer(struct etcd_call *call) {
    const struct observer *observer = call->data;

    if (observer->watcher)
        watcher_resume(observer->watcher);
}

static void release_observer(struct etcd_call *call) {
    struct observer *observer = call->data;

    watcher_free(observer->watcher);
    buffer_deinit(&observer->leader);
    list_remove(&observer->task.link);
}

static void handle_observe(struct etcd_call *call) {
    const Etcd__LeaderRequest *request = call->request;
    struct observer *observer = etcd_alloc(call, sizeof *observer);

    call->data = observer;
    call->release = release_observer;
    call->writable = resume_observer;
    observer->call = call;
    observer->head = etcd_queue_head(call, request->name);
    etcd_task_init(&observer->task, read_head);
    read_head(&observer->task);
}

const struct rpc_method etcd_election_methods[] = {
    ETCD_UNARY("/v3electionpb.Election/Campaign", campaign_request, handle_campaign,
               "election/campaign"),
    ETCD_UNARY("/v3electionpb.Election/Proclaim", proclaim_request, handle_proclaim,
               "election/proclaim"),
    ETCD_UNARY("/v3electionpb.Election/Resign", resign_request, handle_resign, "election/resign"),
    ETCD_UNARY("/v3electionpb.Election/Leader", leader_request, handle_leader, "election/leader"),
    ETCD_SERVER_STREAM("/v3electionpb.Election/Observe", leader_request, handle_observe,
                       "election/observe"),
    {0},
};
