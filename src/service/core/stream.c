/*
 * A list that is sorted by something other than the key must scan its whole range to find the items
 * that come next. To avoid a scan for each page, a streamed list selects the items of many pages in
 * each scan after the first.
 *
 * All sorted lists on a node share 128 MiB for the items that they have selected but not yet sent.
 * After its first page, a list reserves half of what is still free. If it is the only list, that is
 * enough for about 300,000 items.
 */
#include "service/core/stream.h"

#include "base/memory.h"
#include "service/core/core.h"
#include "service/core/read.h"
#include "service/core/route.h"

enum { AHEAD_BYTES_MAX = 128 * 1024 * 1024 }; /* the limit for all streams together */

static const struct phase phase_paused = {.name = "waiting for the client to read"};

struct call_stream *stream_new(const struct service_stream *options) {
    struct call_stream *stream = xmalloc(sizeof *stream);

    *stream = (struct call_stream){
        .reader = {.remaining = options->limit, .item_size = options->item_size},
        .page = options->page,
    };
    return stream;
}

static void make_local(struct call *call) {
    call->stream->is_local = true;
    call->needs_leader = false;
    call->read_index.index = 0;
}

void stream_read(struct call *call) {
    struct failure failure;

    if (service_check_use(call->service, USE_OWN_STATE, &failure) == 0) {
        read_enqueue(call);
        read_submit(call->service);
        return;
    }
    call_fail(call, &failure);
}

void stream_restart_locally(struct call *call, uint64_t revision) {
    make_local(call);
    call->phase = &phase_routing;
    call->read.min_revision = revision;
    call_execute(call);
}

static void fix_revision(struct call *call, uint64_t revision) {
    if (!call->caller.holds_revision)
        pinning_set_expiring(call->service, &call->stream->reader.pin, revision, RESPONSE_PIN_MS);
    call->caller.holds_revision = true;
    call->read.revision = revision;
    make_local(call);
}

void stream_reserve_ahead(struct call *call) {
    size_t share = (AHEAD_BYTES_MAX - call->service->reads.ahead_bytes) / 2;

    if (call->stream->reader.ahead_bytes > 0 || share <= LIST_BYTES_MAX)
        return;
    call->stream->reader.ahead_bytes = share;
    call->service->reads.ahead_bytes += share;
}

void stream_send(struct call *call, const Raftkv__V1__Response *response, struct kv_page *page) {
    struct service *service = call->service;
    struct call_stream *stream = call->stream;
    bool is_first = !stream_has_begun(stream), continues;

    if (call->caller.flow && flow_control_defers(call, response))
        return;
    if (call->reservation.bytes > 0) {
        flow_control_release_flow(call);
        flow_control_release_node(call);
    }
    if (is_first)
        fix_revision(call, page->list.revision);
    kv_reader_advance(&stream->reader, page);
    deadlines_remove(&service->deadlines, &call->deadline);
    call_start_timeout(call, service->host->now(service->host));
    call->phase = &phase_paused;

    service->replying++;
    continues = stream->page(call->caller.data, response->list, is_first ? &page->extent : NULL);
    service->replying--;
    if (continues && !call->ended) /* the read still holds the call */
        service_resume(call);
    calls_resume_arrived(service);
}

void service_resume(struct call *call) {
    if (call->phase != &phase_paused)
        return;
    call->phase = &phase_routing;
    if (!call->caller.flow || !flow_control_delays(call))
        call_execute(call);
}
