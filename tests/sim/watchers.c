#include "watchers.h"

#include <inttypes.h>

#include "clients.h"
#include "model_history.h"
#include "node/node.h"
#include "oracle.h"
#include "own_reads.h"
#include "service/watch/watcher.h"
#include "watch_answers.h"

enum {
    READERS_MAX = 4,
    WATCHES_OF_READER_MAX = 4,
    UNWATCH_ID = 1,
    PROGRESS_ID = 2,
    LEADER_CHECK_MS = 20
};

struct reader {
    struct happening happening, late_start;
    bool starts_late; /* `late_start` is scheduled */
    struct machine *machine;
    struct watcher *connection; /* NULL: none */
    uint64_t capacity;          /* the number of responses that it takes before it stops reading */
    struct watched watches[WATCHES_OF_READER_MAX];
    size_t count;
    struct watched *unwatching;
    uint64_t progress_wanted; /* the min_revision of the requested mark; 0: none is requested */
};

static struct {
    struct requests_options options;
    struct reader readers[READERS_MAX];
    size_t count;
    uint64_t last_id;
    struct happening leader_check;
    bool stopping;
    struct watchers_figures figures;
} world_watchers = {.last_id = PROGRESS_ID};

#define all world_watchers

/* ---- answers ---- */

static struct watched *find(struct reader *reader, uint64_t id) {
    for (size_t i = 0; i < reader->count; i++)
        if (reader->watches[i].under_way && reader->watches[i].request->id == id)
            return &reader->watches[i];
    world_fail("%s answers a watch that has ended, or never was: #%" PRIu64, reader->machine->name,
               id);
}

static void take_changes(struct reader *reader, struct watched *watched,
                         const Raftkv__V1__WatchResponse *answer) {
    record("watch #%" PRIu64 " = %zu changes, up to %" PRIu64, watched->request->id,
           answer->n_events, answer->revision);
    must(answer->n_events == 0 || reader->capacity > 0, "%s sends changes to who does not read",
         reader->machine->name);
    reader->capacity -= answer->n_events > 0;
    watch_answers_check(watched, reader->machine, answer);
    watched->no_leader = answer->no_leader;
    watched->misinformed = 0;
    all.figures.changes += answer->n_events;
    own_reads_note(reader->machine, answer->revision);
}

static void take_progress(struct reader *reader, const Raftkv__V1__Response *response) {
    uint64_t wanted = reader->progress_wanted;

    must(wanted > 0, "%s sends a progress mark that was not requested", reader->machine->name);
    reader->progress_wanted = 0;
    if (response->error)
        return;
    must(response->watch_progress->revision >= wanted, "%s sends a progress mark before %" PRIu64,
         reader->machine->name, wanted);
    for (size_t i = 0; i < reader->count; i++)
        if (reader->watches[i].under_way)
            watch_answers_check_resume(&reader->watches[i], reader->machine,
                                       response->watch_progress->revision + 1);
}

static void take_answer(void *data, const Raftkv__V1__Response *response) {
    struct reader *reader = data;
    struct watched *watched;

    if (response->id == PROGRESS_ID) {
        take_progress(reader, response);
        return;
    }
    if (response->id == UNWATCH_ID) {
        must(!response->error, "%s does not end a watch", reader->machine->name);
        watch_answers_check_resume(reader->unwatching, reader->machine,
                                   response->unwatch->revision + 1);
        return;
    }
    watched = find(reader, response->id);
    if (!response->error) {
        take_changes(reader, watched, response->watch);
        return;
    }
    record("watch #%" PRIu64 " ends: %d, resume from %" PRIu64, response->id,
           (int)response->error->code, response->error->resume_revision);
    watched->under_way = false;
    watch_answers_check_error(watched, reader->machine, response->error);
}

static bool takes_more(void *data) {
    return ((const struct reader *)data)->capacity > 0;
}

/* ---- actions of the readers ---- */

/* Chooses new keys for the watch, and a start: now, or any revision. The start may be a revision
 * that does not exist yet, for which the watch has to wait. */
static void choose(struct watched *watched) {
    if (watched->request)
        requests_free(watched->request);
    watch_answers_expect(watched, requests_watch(&all.options));
    if (chance_one_in(2))
        watched->next = chance_between(1, model_last() + 2);
}

static void begin(struct reader *reader, struct watched *watched) {
    Raftkv__V1__Request *request = watched->request;

    if (!all.stopping && chance_one_in(10)) {
        choose(watched);
        request = watched->request;
    }
    /* No more writes will come, so the watch must not wait for a future revision. */
    if (all.stopping && watched->next > model_last() + 1)
        watched->next = model_last() + 1;
    request->id = ++all.last_id;
    request->timeout_ms = (uint32_t)chance_latency(50, 10 * 1000);
    request->watch->from_revision = watched->next;
    record("watch #%" PRIu64 " %s: keys %" PRIx64 " from %" PRIu64, request->id,
           reader->machine->name, watched->keys, watched->next);
    watched->under_way = true;
    watched->begun = false;
    watched->came = 0;
    watched->shown = own_reads_floor(reader->machine);
    all.figures.watches++;
    watcher_handle(reader->connection, requests_copy(request));
}

static void begin_late(struct happening *happening);

/* Restarts the watches that have ended. Some start a little later, so that they find the history
 * that the node has already read for the others. */
static void begin_ended(struct reader *reader) {
    for (size_t i = 0; i < reader->count; i++) {
        if (reader->watches[i].under_way)
            continue;
        begin(reader, &reader->watches[i]);
        if (!all.stopping && !reader->starts_late && chance_one_in(2)) {
            reader->starts_late = true;
            world_after(chance_between(1, 30 * MS), &reader->late_start, begin_late);
            return;
        }
    }
}

static void begin_late(struct happening *happening) {
    struct reader *reader = container_of(happening, struct reader, late_start);

    reader->starts_late = false;
    if (!reader->connection || !machine_up(reader->machine))
        return;
    begin_ended(reader);
    machine_turn(reader->machine);
}

/* Resumes reading. One time in four, the reader is slow, and takes only a few responses. */
static void read_on(struct reader *reader) {
    reader->capacity = all.stopping || !chance_one_in(4) ? UINT64_MAX : chance_between(1, 5);
    watcher_resume(reader->connection);
}

static void connect_to(struct reader *reader, struct machine *machine) {
    struct watcher_options options = {
        .asker = {.machine = true}, .send = take_answer, .takes = takes_more, .data = reader};

    reader->machine = machine;
    reader->connection = watcher_new(node_service(machine->node), &options);
    read_on(reader);
    begin_ended(reader);
}

/* Closes the connection. Each watch keeps its position, and resumes there on the next
 * connection. */
static void disconnect(struct reader *reader) {
    reader->connection = watcher_free(reader->connection);
    reader->progress_wanted = 0;
    for (size_t i = 0; i < reader->count; i++)
        reader->watches[i].under_way = false;
}

static void unwatch(struct reader *reader, struct watched *watched) {
    Raftkv__V1__UnwatchRequest unwatch = RAFTKV__V1__UNWATCH_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    if (!watched->under_way)
        return;
    unwatch.watch = watched->request->id;
    request.id = UNWATCH_ID;
    request.body_case = RAFTKV__V1__REQUEST__BODY_UNWATCH;
    request.unwatch = &unwatch;
    record("watch #%" PRIu64 " is to end", unwatch.watch);
    reader->unwatching = watched;
    watched->under_way = false;
    watcher_handle(reader->connection, requests_copy(&request));
}

static void request_progress(struct reader *reader) {
    Raftkv__V1__WatchProgressRequest progress = RAFTKV__V1__WATCH_PROGRESS_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    reader->progress_wanted = progress.min_revision = chance_one_in(2) ? model_last() + 1 : 1;
    request.id = PROGRESS_ID;
    request.body_case = RAFTKV__V1__REQUEST__BODY_WATCH_PROGRESS;
    request.watch_progress = &progress;
    watcher_handle(reader->connection, requests_copy(&request));
}

static void take_compacted(void *data, const Raftkv__V1__Response *response) {
    (void)data;
    must(response->error || response->compact->compacted_revision >=
                                model_history_compacted(response->compact->revision),
         "a compaction reports a revision that it has discarded");
}

static void compact(struct reader *reader) {
    const struct service_caller caller = {
        .door = "TCP", .asker.machine = true, .reply = take_compacted};
    Raftkv__V1__CompactRequest body = RAFTKV__V1__COMPACT_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;

    body.revision = chance_between(1, model_last() + 2);
    request.timeout_ms = 1000;
    request.body_case = RAFTKV__V1__REQUEST__BODY_COMPACT;
    request.compact = &body;
    record("%s is asked to compact to %" PRIu64, reader->machine->name, body.revision);
    service_handle_for(node_service(reader->machine->node), requests_copy(&request), &caller);
}

/* Whether the machine is still a member. A removed node receives no more changes. */
static bool is_member(const struct machine *machine) {
    const struct machine *leader = oracle_leader();

    return !leader || configuration_find(member_configuration(node_member(leader->node)),
                                         node_identity(machine->node)->member_id);
}

static void act(struct reader *reader) {
    uint64_t die = all.stopping ? 10 : chance_below(10);

    if (die == 0 || (all.stopping && !is_member(reader->machine))) {
        disconnect(reader);
        return;
    }
    if (die == 1)
        unwatch(reader, &reader->watches[chance_below(reader->count)]);
    else if (die <= 3)
        reader->capacity = 0;
    else
        read_on(reader);
    if (die > 1)
        begin_ended(reader);
    if (reader->progress_wanted == 0 && chance_one_in(3))
        request_progress(reader);
    if (!all.stopping && chance_one_in(40))
        compact(reader);
}

static void step(struct happening *happening) {
    struct reader *reader = container_of(happening, struct reader, happening);
    struct machine *machine = reader->connection ? reader->machine : clients_choose_machine();

    world_after(chance_between(1, all.stopping ? 100 * MS : 3 * SECOND), happening, step);
    if (!machine || !machine_up(machine))
        return;
    if (reader->connection)
        act(reader);
    else
        connect_to(reader, machine);
    machine_turn(machine);
}

/* A watch that is being read learns within bounded time whether its node has a leader. Watches that
 * wait for the history are exempt, since the disk may be slow. */
static void check_leader_known(struct reader *reader) {
    /* The limit is doubled, because the node's clock may run at half speed. */
    enum { CHECKS_MAX = 2 * (WATCH_PROGRESS_MS + 1000) / LEADER_CHECK_MS };
    bool reads = machine_up(reader->machine) && reader->capacity > 0;
    struct member_view view = {0};

    if (reads)
        member_get_view(node_member(reader->machine->node), &view);
    for (size_t i = 0; i < reader->count; i++) {
        struct watched *watched = &reader->watches[i];
        bool wrong = reads && watched->under_way && watched->begun &&
                     watched->next > view.applied_index && watched->no_leader != (view.leader == 0);

        watched->misinformed = wrong ? watched->misinformed + 1 : 0;
        must(watched->misinformed <= CHECKS_MAX,
             "%s does not tell watch #%" PRIu64 " that it has %s leader", reader->machine->name,
             watched->request->id, view.leader ? "a" : "no");
    }
}

static void check_leaders(struct happening *happening) {
    world_after(LEADER_CHECK_MS * MS, happening, check_leaders);
    for (size_t i = 0; i < all.count; i++)
        if (all.readers[i].connection)
            check_leader_known(&all.readers[i]);
}

/* ---- beginning and end ---- */

void watchers_start(const struct requests_options *options) {
    all.options = *options;
    check_leaders(&all.leader_check);
    all.count = chance_below(READERS_MAX + 1);
    for (size_t i = 0; i < all.count; i++) {
        struct reader *reader = &all.readers[i];

        reader->count = chance_between(1, WATCHES_OF_READER_MAX);
        for (size_t j = 0; j < reader->count; j++)
            choose(&reader->watches[j]);
        world_after(chance_between(1, SECOND), &reader->happening, step);
    }
}

void watchers_stop(void) {
    all.stopping = true;
}

bool watchers_complete(void) {
    for (size_t i = 0; i < all.count; i++)
        for (size_t j = 0; j < all.readers[i].count; j++)
            if (!watch_answers_complete(&all.readers[i].watches[j]))
                return false;
    return true;
}

void watchers_lose(struct machine *machine) {
    for (size_t i = 0; i < all.count; i++)
        if (all.readers[i].connection && all.readers[i].machine == machine)
            disconnect(&all.readers[i]);
}

const struct watchers_figures *watchers_figures(void) {
    return &all.figures;
}
