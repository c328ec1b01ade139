#include "streams.h"

#include <inttypes.h>
#include <sys/param.h>

#include "answers.h"
#include "clients.h"
#include "node/parts.h"
#include "rights.h"
#include "service/core/stream.h"

enum { STREAMERS = 3, TIMEOUT_MS = 3000 };

struct streamer {
    struct happening happening;
    struct machine *machine; /* NULL: it has no stream */
    struct call *call;
    struct flow flow;
    Raftkv__V1__Request *request; /* for the page that is expected next */
    uint64_t keys;                /* the keys that the next page may contain */
    uint64_t remaining;           /* the number of items still to come */
    uint64_t floor;               /* the highest revision of any stream when this one started */
    uint64_t installed;           /* the index of the node's last snapshot at that time */
    bool has_begun, was_pinned;
    struct kv_extent extent; /* what has not arrived yet */
};

static struct {
    struct streamer streamers[STREAMERS];
    bool stopping;
    uint64_t revision, count;
} all;

static size_t item_size(const Raftkv__V1__KeyValue *item) {
    return item->key.len + item->value.len + item->value_size + item->modify_revision;
}

static void forget(struct streamer *streamer) {
    requests_free(TAKE(streamer->request));
    streamer->machine = NULL;
    streamer->call = NULL;
}

static void check_page(struct streamer *streamer, const Raftkv__V1__ListResponse *page) {
    Raftkv__V1__Response response = RAFTKV__V1__RESPONSE__INIT;
    Raftkv__V1__ListRequest *list = streamer->request->list;
    Raftkv__V1__ListResponse copy = *page;

    must(list->stale || list->revision > 0 || page->revision >= streamer->floor,
         "a linearizable stream on %s shows revision %" PRIu64 " after %" PRIu64,
         streamer->machine->name, page->revision, streamer->floor);
    response.body_case = RAFTKV__V1__RESPONSE__BODY_LIST;
    response.list = &copy;
    answers_check(streamer->request, false, streamer->keys, &response, &streamer->keys);
    all.revision = MAX(all.revision, page->revision);
    all.count +=
        streamer->has_begun && page->revision < state_floor(streamer->machine->node->state);
    for (size_t i = 0; i < page->n_items; i++)
        streamer->extent.bytes -= item_size(page->items[i]);
    streamer->remaining -= page->n_items;
    list->limit = (uint32_t)MIN(list->limit, streamer->remaining);
    list->revision = page->revision;
    list->with_total = false;
}

static bool is_pinned(const struct streamer *streamer) {
    return streamer->call->stream->reader.pin.revision != 0;
}

static bool on_page(void *data, const Raftkv__V1__ListResponse *page,
                    const struct kv_extent *extent) {
    struct streamer *streamer = data;

    must((extent == NULL) == streamer->has_begun, "the extent is not on a stream's first page");
    if (extent) {
        streamer->extent = *extent;
        streamer->was_pinned = is_pinned(streamer);
    }
    check_page(streamer, page);
    must(streamer->remaining > 0 && page->continuation.len > 0, "a stream continues past its end");
    streamer->has_begun = true;
    return chance_one_in(2);
}

static void check_end(struct streamer *streamer, const Raftkv__V1__ListResponse *page) {
    bool more = page->continuation.len > 0;

    check_page(streamer, page);
    must(!more || streamer->remaining == 0, "a stream on %s ends early", streamer->machine->name);
    must(!streamer->has_begun || (streamer->extent.bytes == 0 && streamer->extent.more == more),
         "a stream on %s differs from its extent", streamer->machine->name);
}

static void on_reply(void *data, const Raftkv__V1__Response *response) {
    struct streamer *streamer = data;

    if (!response->error)
        check_end(streamer, response->list);
    else if (response->error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED)
        must(!streamer->has_begun || (streamer->was_pinned && !is_pinned(streamer)) ||
                 state_installed_index(streamer->machine->node->state) != streamer->installed,
             "%s has compacted revision %" PRIu64 ", which a stream reads", streamer->machine->name,
             streamer->request->list->revision);
    forget(streamer);
}

static bool mostly_has_capacity(struct flow *flow) {
    (void)flow;
    return !chance_one_in(4);
}

static void start(struct streamer *streamer, struct machine *machine) {
    Raftkv__V1__Request *request = requests_list(all.revision);
    struct service_stream stream = {.item_size = item_size, .page = on_page};
    const struct service_caller caller = {
        .door = "",
        .asker = rights_asker(0),
        .flow = &streamer->flow,
        .reply = on_reply,
        .stream = &stream,
        .data = streamer,
    };

    request->timeout_ms = TIMEOUT_MS;
    request->list->count_only = false;
    request->list->limit = (uint32_t)chance_between(1, 4);
    stream.limit = chance_one_in(2) ? UINT64_MAX : request->list->limit + chance_below(12);
    record("a stream starts on %s: %s", machine->name, requests_describe(request));
    *streamer = (struct streamer){
        .machine = machine,
        .request = request,
        .keys = answers_first_page(request->list),
        .remaining = stream.limit,
        .floor = all.revision,
        .installed = state_installed_index(machine->node->state),
    };
    flow_init(&streamer->flow, mostly_has_capacity);
    streamer->call =
        service_handle_for(node_service(machine->node), requests_copy(request), &caller);
}

static void cancel(struct streamer *streamer) {
    service_cancel(node_service(streamer->machine->node), streamer->call);
    forget(streamer);
}

static void next(struct happening *happening) {
    struct streamer *streamer = container_of(happening, struct streamer, happening);
    struct machine *machine = streamer->machine;

    if (!machine && all.stopping)
        return;
    if (!machine)
        machine = clients_choose_machine();
    if (machine && machine_up(machine)) {
        if (!streamer->machine)
            start(streamer, machine);
        else if (all.stopping || chance_one_in(30))
            cancel(streamer);
        else
            service_resume(streamer->call);
        machine_turn(machine);
    }
    world_after(chance_between(MS, 2 * SECOND), happening, next);
}

void streams_start(uint64_t seed) {
    for (unsigned i = 0; seed % 5 >= 3 && i < STREAMERS; i++)
        world_after(chance_between(MS, SECOND), &all.streamers[i].happening, next);
}

void streams_stop(void) {
    all.stopping = true;
}

void streams_lose(struct machine *machine) {
    for (unsigned i = 0; i < STREAMERS; i++)
        if (all.streamers[i].machine == machine)
            cancel(&all.streamers[i]);
}

uint64_t streams_count(void) {
    return all.count;
}
