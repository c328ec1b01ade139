#include "api/etcd/core/call.h"

#include <stdio.h>
#include <strings.h>

#include "base/check.h"
#include "proto/requests.h"
#include "service/auth/callers.h"
#include "service/auth/ticket.h"
#include "service/watch/watcher.h"

/* ---- a member that has had no leader since its start ---- */

/* For a call that needs a leader: whether to make etcd's Go client retry it on the next endpoint.
 * An etcd member that has never had a leader accepts no connections, so clients use the other
 * members. This node does accept connections, so that it can be inspected, and must therefore
 * refuse such calls. A Snapshot call keeps waiting for a leader, because the snapshot would
 * otherwise be out of date. */
static bool should_go_elsewhere(const struct etcd_call *call) {
    return !call->etcd->has_had_leader && rpc_method(call->rpc)->kind != RPC_SERVER_STREAM &&
           rpc_metadata(call->rpc, "client-api-version");
}

/* etcd's Go client repeats a Range after any error text, but repeats a write only after "there is
 * no connection available". */
static const char *no_leader_text(const struct etcd_call *call) {
    const struct rpc_method *method = rpc_method(call->rpc);

    if (should_go_elsewhere(call) && method->kind == RPC_UNARY &&
        method->request != &etcd__range_request__descriptor)
        return "there is no connection available";
    return ETCD_NO_LEADER;
}

/* ---- ending ---- */

void etcd_cancel(struct etcd_call *call) {
    call->page = NULL;
    if (call->pending)
        service_cancel(call->etcd->service, TAKE(call->pending));
}

static void release(struct etcd_call *call) {
    list_remove(&call->link);
    etcd_cancel(call);
    if (call->release)
        call->release(call);
    etcd_unreserve(call);
    kv_pin_release(&call->pin);
}

void etcd_finish(struct etcd_call *call) {
    release(call);
    rpc_finish(call->rpc);
}

/* If the call has a `release` callback, sends the response first, because the response may point
 * into memory that the callback frees. */
void etcd_reply(struct etcd_call *call, const ProtobufCMessage *response) {
    if (call->release) {
        rpc_send(call->rpc, response);
        etcd_finish(call);
        return;
    }
    release(call);
    rpc_reply(call->rpc, response);
}

void etcd_reply_header(struct etcd_call *call, uint64_t revision) {
    Etcd__HeaderResponse response = ETCD__HEADER_RESPONSE__INIT;

    response.header = etcd_header(call, revision);
    etcd_reply(call, &response.base);
}

bool etcd_begin_pieces(struct etcd_call *call, uint64_t size) {
    if (size <= INT32_MAX) {
        rpc_begin_pieces(call->rpc, size);
        return true;
    }
    etcd_fail(call, RPC_RESOURCE_EXHAUSTED,
              "The response exceeds 2 GiB, the most that a protobuf message holds. Set a limit.");
    return false;
}

void etcd_fail(struct etcd_call *call, enum rpc_code code, const char *text) {
    _cleanup_free_ char *message = NULL;

    if (call->pending && call->pending_writes) {
        code = etcd_outcome_unknown.code;
        text = etcd_outcome_unknown.text;
    }
    if (call->has_written) {
        code = etcd_outcome_unknown.code;
        message = xasprintf("The write took effect, but its response is not available: %s", text);
    } else if (call->is_queued && code != RPC_UNKNOWN && code != RPC_UNAUTHENTICATED) {
        /* The key may remain in the queue, so report an unknown outcome. Unauthenticated is not
         * replaced, because that code makes clients log in again and repeat the call. */
        code = etcd_outcome_unknown.code;
        message = xasprintf("The key may still be in the queue: %s", text);
    } else {
        message = xstrdup(text);
    }
    release(call);
    rpc_fail(call->rpc, code, message);
}

/* etcd's Go client recognizes an error only by its exact text, and `etcdctl endpoint health` relies
 * on that. Other clients use the code, or a part of the text. */
static bool needs_exact_text(const struct etcd_call *call) {
    const char *agent = rpc_metadata(call->rpc, "user-agent");

    return call->etcd->settings.access_rules || (agent && strstr(agent, "grpc-go/"));
}

char *etcd_explain(const struct etcd_call *call, const Raftkv__V1__Error *error, const char *text) {
    if ((enum error_code)error->code != ERROR_PERMISSION_DENIED || text == error->message ||
        needs_exact_text(call))
        return xstrdup(text);
    return xasprintf("%s: %s", text, error->message);
}

void etcd_fail_native(struct etcd_call *call, const Raftkv__V1__Error *error) {
    struct etcd_status status = etcd_status_of(error, &call->asker, call->has_token);
    _cleanup_free_ char *text = NULL;

    if (status.code == RPC_UNAVAILABLE && (enum error_code)error->code == ERROR_NO_LEADER)
        status.text = no_leader_text(call);
    text = etcd_explain(call, error, status.text);
    etcd_fail(call, status.code, text);
}

void etcd_fail_assembly(struct etcd_call *call) {
    _cleanup_free_ char *text =
        xasprintf("The responses being assembled on this node exceed %d bytes. Request less data, "
                  "or use Range, which has no such limit.",
                  ETCD_ASSEMBLY_MAX);

    etcd_fail(call, call->is_too_large ? RPC_RESOURCE_EXHAUSTED : RPC_UNAVAILABLE, text);
}

void etcd_call_cancelled(struct rpc_call *rpc) {
    release(rpc_data(rpc));
}

/* ---- time ---- */

/* Whether the call has been without a leader for too long. Unless the client has set
 * `requires_leader`, the limit is a little more than ETCD_TIMEOUT_MS. That limit affects only
 * requests with a long timeout, because the others have expired by then. */
static bool has_waited_too_long(const struct etcd_call *call) {
    if (call->requires_leader)
        return call->leaderless_ms >= WATCH_NO_LEADER_MS;
    return call->leaderless_ms > ETCD_TIMEOUT_MS + 2 * ETCD_TICK_MS && call->pending &&
           call->pending_needs_leader;
}

static void on_tick(uv_timer_t *timer) {
    struct etcd *etcd = timer->data;
    struct service_position position;

    if (list_empty(&etcd->calls)) {
        uv_timer_stop(timer);
        return;
    }
    position = service_position(etcd->service);
    LIST_DRAIN (struct etcd_call, call, &etcd->calls, link) {
        list_append(&etcd->calls, &call->link);
        call->leaderless_ms = position.leader != 0 ? 0 : call->leaderless_ms + ETCD_TICK_MS;
        if (has_waited_too_long(call))
            etcd_fail(call, RPC_UNAVAILABLE, ETCD_NO_LEADER);
        else if (call->pending && call->pending_needs_leader && should_go_elsewhere(call))
            service_stop_waiting(call->pending);
        else if (call->tick)
            call->tick(call);
    }
}

/* ---- starting ---- */

static const char *without_scheme(const char *token) {
    static const char scheme[] = "Bearer ";

    if (strncasecmp(token, scheme, strlen(scheme)) != 0)
        return token;
    token += strlen(scheme);
    return token + strspn(token, " ");
}

/* Creates the etcd_call, identifies its caller, and returns the name of the caller's account. The
 * call needs no clean-up until etcd_call_open() has run. */
static const char *identify(struct rpc_call *rpc) {
    const char *token = rpc_metadata(rpc, "token") ?: rpc_metadata(rpc, "authorization");
    struct etcd_call *call = arena_take(rpc_arena(rpc), sizeof *call);

    *call = (struct etcd_call){
        .etcd = rpc_context(rpc),
        .rpc = rpc,
        .asker = *rpc_asker(rpc),
        .has_token = token && token[0],
        .header = ETCD__RESPONSE_HEADER__INIT,
    };
    if (call->etcd->settings.access_rules && rpc_is_json(rpc))
        call->asker.user[0] = 0; /* etcd's gateway does not pass a certificate on */
    if (call->has_token && rpc_method(rpc)->request == &etcd__lease_keep_alive_request__descriptor)
        ticket_identify_for_renewal(call->etcd->service, without_scheme(token), &call->asker);
    else if (call->has_token)
        ticket_identify(call->etcd->service, without_scheme(token), &call->asker);
    rpc_set_data(rpc, call);
    return callers_account(call->etcd->service, &call->asker);
}

static struct port_claimant claimant(struct rpc_call *rpc) {
    const struct etcd_call *call = rpc_data(rpc);

    /* An Authenticate call claims no connection slot for the user in the certificate. The user who
     * logs in counts instead, and is known from the next call on. */
    if (call->asker.user[0] && rpc_method(rpc)->request == &etcd__authenticate_request__descriptor)
        return (struct port_claimant){0};
    return (struct port_claimant){callers_claimant(call->etcd->service, &call->asker),
                                  callers_administer(call->etcd->service, &call->asker)};
}

static void check_upload(struct rpc_call *rpc, struct rpc_error *error) {
    const struct etcd_call *call = rpc_data(rpc);
    struct etcd_status status;

    if (!callers_refuse_upload(call->etcd->service, &call->asker))
        return;
    status = etcd_unauthenticated(&call->asker, call->has_token);
    error->code = status.code;
    snprintf(error->text, sizeof error->text, "%s", status.text);
}

const struct rpc_gate etcd_gate = {
    .identify = identify, .claimant = claimant, .check_upload = check_upload};

struct etcd_call *etcd_call_open(struct rpc_call *rpc) {
    const char *has_leader = rpc_metadata(rpc, "hasleader");
    struct etcd_call *call = rpc_data(rpc);
    struct etcd *etcd = call->etcd;

    call->requires_leader = has_leader && strcmp(has_leader, "true") == 0;
    if (call->requires_leader && service_position(etcd->service).leader == 0) {
        rpc_fail(rpc, RPC_UNAVAILABLE, no_leader_text(call));
        return NULL;
    }
    list_append(&etcd->calls, &call->link);
    if (!uv_is_active((uv_handle_t *)&etcd->tick))
        uv_timer_start(&etcd->tick, on_tick, ETCD_TICK_MS, ETCD_TICK_MS);
    return call;
}

void etcd_call_dispatch(struct rpc_call *rpc, const ProtobufCMessage *request) {
    const etcd_handler *handler = rpc_method(rpc)->detail;
    struct etcd_call *call = etcd_call_open(rpc);

    if (!call)
        return;
    call->request = request;
    (*handler)(call);
}

void etcd_call_refuse(struct rpc_call *rpc, const ProtobufCMessage *) {
    rpc_fail(rpc, RPC_UNIMPLEMENTED, rpc_method(rpc)->detail);
}

void etcd_call_writable(struct rpc_call *rpc) {
    struct etcd_call *call = rpc_data(rpc);

    if (call->pending && call->page)
        service_resume(call->pending);
    else if (call->writable)
        call->writable(call);
}

/* ---- memory ---- */

void *etcd_alloc(struct etcd_call *call, size_t size) {
    return memset(arena_take(rpc_arena(call->rpc), size), 0, size);
}

bool etcd_reserve(struct etcd_call *call, size_t size) {
    call->is_too_large = call->assembly_bytes + size > ETCD_ASSEMBLY_MAX;
    if (call->etcd->assembly_bytes + size > ETCD_ASSEMBLY_MAX)
        return false;
    call->etcd->assembly_bytes += size;
    call->assembly_bytes += size;
    return true;
}

void etcd_unreserve(struct etcd_call *call) {
    call->etcd->assembly_bytes -= call->assembly_bytes;
    call->assembly_bytes = 0;
}

/* ---- native requests ---- */

void etcd_hold_revision(struct etcd_call *call, uint64_t revision) {
    service_pin(call->etcd->service, &call->pin, revision);
}

static void on_response(void *data, const Raftkv__V1__Response *response) {
    struct etcd_call *call = data;

    call->pending = NULL;
    call->page = NULL;
    if (response->error && !call->takes_errors)
        etcd_fail_native(call, response->error);
    else
        call->done(call, response);
}

static bool on_page(void *data, const Raftkv__V1__ListResponse *page,
                    const struct kv_extent *extent) {
    struct etcd_call *call = data;

    call->pending_needs_leader = false;
    return call->page(call, page, extent);
}

/* The service takes ownership of the request, unless `loan` says that it is only borrowed. */
static void submit(struct etcd_call *call, Raftkv__V1__Request *request, struct service_loan loan,
                   const struct service_stream *stream, etcd_done done) {
    const struct service_caller caller = {
        .door = ETCD_DOOR,
        .asker = call->asker,
        .client = rpc_service_client(call->rpc),
        .holds_revision = call->reads_held,
        .flow = rpc_flow(call->rpc),
        .reply = on_response,
        .stream = stream,
        .client_timeout_ms = rpc_timeout_ms(call->rpc),
        .loan = loan,
        .data = call,
    };
    struct call *pending;

    check(!call->pending);
    if (request->timeout_ms == 0)
        request->timeout_ms = ETCD_TIMEOUT_MS;
    call->done = done;
    call->pending_writes = request_writes(request);
    if (call->pending_writes)
        rpc_note_write(call->rpc);
    call->pending_needs_leader = request_needs_leader(request);
    pending = service_handle_for(call->etcd->service, request, &caller);
    if (!pending) /* `done` has run, and the call may be gone */
        return;
    call->pending = pending;
    if (call->etcd->is_stranded && should_go_elsewhere(call))
        service_stop_waiting(pending);
}

static void submit_copy(struct etcd_call *call, const Raftkv__V1__Request *request,
                        const struct service_stream *stream, etcd_done done) {
    submit(call, request_duplicate(request), (struct service_loan){0}, stream, done);
}

void etcd_submit(struct etcd_call *call, const Raftkv__V1__Request *request, etcd_done done) {
    call->takes_errors = false;
    submit_copy(call, request, NULL, done);
}

void etcd_try(struct etcd_call *call, const Raftkv__V1__Request *request, etcd_done done) {
    call->takes_errors = true;
    submit_copy(call, request, NULL, done);
}

void etcd_try_in_place(struct etcd_call *call, const Raftkv__V1__Request *request, etcd_done done) {
    Raftkv__V1__Request *kept = arena_take(rpc_arena(call->rpc), sizeof *kept);
    const struct service_loan loan = {rpc_unref_memory, call->rpc, rpc_ref_memory(call->rpc)};

    *kept = *request;
    call->takes_errors = true;
    submit(call, kept, loan, NULL, done);
}

void etcd_list(struct etcd_call *call, Raftkv__V1__ListRequest *list,
               const struct etcd_list_stream *stream, etcd_done done) {
    call->takes_errors = false;
    call->page = stream ? stream->page : NULL;
    submit_copy(call, REQUEST_OF(LIST, list, list, .timeout_ms = ETCD_LONG_TIMEOUT_MS),
                stream ? &(struct service_stream){stream->limit, stream->item_size, on_page} : NULL,
                done);
}

struct watcher *etcd_start_watcher(struct etcd_call *call, Raftkv__V1__WatchRequest *request,
                                   service_reply send, bool (*takes)(void *data), void *data) {
    const struct watcher_options options = {
        .asker = call->asker,
        .client = rpc_service_client(call->rpc),
        .send = send,
        .takes = takes,
        .data = data,
        .allows_future = true,
        .resumes_early = true,
    };
    struct watcher *watcher = watcher_new(call->etcd->service, &options);

    watcher_handle(watcher, request_duplicate(REQUEST_OF(WATCH, watch, request, .id = 1)));
    return watcher;
}

Etcd__ResponseHeader *etcd_header(struct etcd_call *call, uint64_t revision) {
    struct etcd *etcd = call->etcd;
    struct service_position position = service_position(etcd->service);

    etcd->revision = MAX(etcd->revision, revision > 0 ? revision : position.applied);
    call->header.cluster_id = position.cluster_id;
    call->header.member_id = position.member_id;
    call->header.revision = (int64_t)(revision > 0 ? revision : etcd->revision);
    call->header.raft_term = position.term;
    return &call->header;
}
