#include "clients.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "admin.h"
#include "answers.h"
#include "base/check.h"
#include "base/memory.h"
#include "bursts.h"
#include "model_history.h"
#include "node/node.h"
#include "oracle.h"
#include "own_reads.h"
#include "proto/reason.h"
#include "requests.h"
#include "rights.h"
#include "service/service.h"
#include "sessions.h"

enum { CLIENTS_MAX = 32, ANSWER_GRACE = 1500 * MS };

/* What a client goes on with: the next page of a list, or a write of its session once more. */
struct sequel {
    Raftkv__V1__Request *message; /* NULL: nothing */
    uint64_t page;                /* of a list: the keys that the answer may show */
    uint64_t floor, begun;        /* of a write: as when it was sent first */
    Raftkv__V1__Response *answer; /* of a write: what it was answered; NULL: nobody knows */
};

struct client {
    unsigned number;
    struct happening happening;
    struct request *request; /* under way */
    struct session *session; /* NULL: none */
    struct sequel sequel;
};

/* Stays in memory until it was answered, also when nobody waits for it any more. */
struct request {
    struct flow flow;
    struct request *next; /* of all that wait */
    struct client *client;
    struct machine *machine;
    struct asker asker;
    struct service_client *connection; /* may be NULL */
    uint64_t number;
    Raftkv__V1__Request *message;
    bool writes;
    bool holds_revision;
    uint64_t page;  /* of a list: the keys that the answer may show */
    uint64_t floor; /* an answer shows at least this revision */
    uint64_t shown; /* a stale answer this one */
    uint64_t roles; /* rights_floor() when it was sent */
    uint64_t begun; /* number of the event */
    uint64_t deadline;
    uint64_t clock_deadline; /* by the machine's clock, milliseconds */
    bool lost;               /* the machine died */
    bool *done;
    bool again;                   /* a write of a session that was sent before */
    Raftkv__V1__Response *answer; /* the one that it has had already */
    void (*told)(void *data, const Raftkv__V1__Response *response); /* NULL: a user's */
    void *data;
    struct happening happening; /* when it is late */
    bool watched, answered;
};

static struct {
    struct clients_options options;
    struct client clients[CLIENTS_MAX];
    bool stopping;
    struct request *requests;
    uint64_t operations;
    uint64_t floor; /* highest revision that anyone was shown by a write or a linearizable read */
    uint64_t *refused; /* numbers of writes that did not take effect */
    size_t refused_count, refused_capacity;
    struct clients_figures figures;
} world_clients;

#define all world_clients

/* ---- judging answers ---- */

static void refuse(const struct request *request) {
    if (all.refused_count == all.refused_capacity) {
        all.refused_capacity = all.refused_capacity ? all.refused_capacity * 2 : 256;
        all.refused = xrealloc(all.refused, all.refused_capacity * sizeof *all.refused);
    }
    all.refused[all.refused_count++] = request->number;
}

/* It may take effect later, or never. */
static void give_up(const Raftkv__V1__Request *message, uint64_t begun) {
    all.figures.unknown++;
    if (message->body_case == RAFTKV__V1__REQUEST__BODY_DELETE)
        history_add_unknown_delete(begun, model_keys_of_delete(message->delete_));
    else
        history_add_unknown(begun, message->id);
}

/* A write of a session is sent again, whether or not its answer is known. */
static void repeat(const struct request *request, const Raftkv__V1__Response *answer) {
    request->client->sequel = (struct sequel){
        .message = requests_copy(request->message),
        .floor = request->floor,
        .begun = request->begun,
        .answer = answer ? answers_copy(answer) : NULL,
    };
}

static void leave_unknown(const struct request *request) {
    if (!request->writes || request->answer)
        return;
    if (request->message->session > 0)
        repeat(request, NULL);
    else
        give_up(request->message, request->begun);
}

static bool is_stale(const Raftkv__V1__Request *message) {
    if (message->body_case == RAFTKV__V1__REQUEST__BODY_GET)
        return message->get->stale;
    return message->body_case == RAFTKV__V1__REQUEST__BODY_LIST && message->list->stale;
}

/* Of a stale get or list. If the node lacks the revision, the leader may answer instead. */
static bool names_revision(const Raftkv__V1__Request *message) {
    return (message->body_case == RAFTKV__V1__REQUEST__BODY_GET ? message->get->revision
                                                                : message->list->revision) > 0;
}

/* It names no key, so any user may send it. */
static bool is_empty_transaction(const Raftkv__V1__Request *message) {
    const Raftkv__V1__TransactionRequest *transaction = message->transaction;

    return message->body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION &&
           transaction->n_compares + transaction->n_operations + transaction->n_otherwise == 0;
}

static uint64_t min_revision(const Raftkv__V1__Request *message) {
    if (message->body_case == RAFTKV__V1__REQUEST__BODY_GET)
        return message->get->min_revision;
    return message->body_case == RAFTKV__V1__REQUEST__BODY_LIST ? message->list->min_revision : 0;
}

/* Whether it shows what it has to, given what had been answered before it began. */
static void judge_time(const struct request *request, const struct answer *answer) {
    struct machine *machine = request->machine;
    uint64_t revision = answer->revision;

    must(revision >= min_revision(request->message),
         "%s answered #%" PRIu64 " from revision %" PRIu64 ", which is not as new as it asks for",
         machine->name, request->number, revision);
    if (is_stale(request->message)) {
        must(revision >= request->shown || revision >= own_reads_floor(machine),
             "%s answered from revision %" PRIu64 ", but had shown %" PRIu64 " before",
             machine->name, revision, request->shown);
        if (!names_revision(request->message))
            own_reads_note(machine, revision);
        return;
    }
    must(revision >= request->floor + answer->wrote,
         "stale answer: %s answered #%" PRIu64 " with revision %" PRIu64 ", but %" PRIu64
         " had been answered before it began",
         machine->name, request->number, revision, request->floor);
    if (revision > all.floor)
        all.floor = revision;
    history_add(request->begun, answer);
}

/* The service says at which revision a key is missing in its sentence only. */
static uint64_t revision_in(const char *message) {
    uint64_t revision = 0;
    const char *number = strstr(message, "at revision ");

    must(number && sscanf(number, "at revision %" SCNu64, &revision) == 1,
         "NotFound without a revision: %s", message);
    return revision;
}

/* Whether the state machine has said what became of a write, also when it was sent before. */
static bool is_decided(const Raftkv__V1__Error *error) {
    return error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPARE_FAILED ||
           error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_FOUND ||
           error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED ||
           error->reason == REASON(FUTURE_REVISION);
}

static void judge_failed_write(struct request *request, const Raftkv__V1__Error *error) {
    all.figures.conditions += is_decided(error);
    if (error->outcome_unknown || (request->again && !is_decided(error))) {
        if (error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_SESSION_ENDED)
            give_up(request->message, request->begun);
        else
            leave_unknown(request);
        return;
    }
    refuse(request);
    all.figures.refused += !is_decided(error);
}

static void judge_error(struct request *request, const Raftkv__V1__Error *error) {
    if (error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_NOT_FOUND &&
        request->message->body_case == RAFTKV__V1__REQUEST__BODY_GET) {
        struct answer answer = answers_check_missing(request->message, revision_in(error->message));

        judge_time(request, &answer);
        all.figures.reads++;
        return;
    }
    /* Berkeley DB has given up on a full disk, and the node is about to. */
    must((error->code != RAFTKV__V1__ERROR_CODE__ERROR_CODE_INTERNAL ||
          request->machine->disk_trouble) &&
             (error->code != RAFTKV__V1__ERROR_CODE__ERROR_CODE_INVALID_ARGUMENT ||
              error->reason == REASON(FUTURE_REVISION)) &&
             error->reason != REASON(RESPONSE_LIMIT),
         "%s answers: %s", request->machine->name, error->message);
    if (error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPARE_FAILED)
        answers_check_condition(request->message, request->floor);
    if (error->reason == REASON(FUTURE_REVISION))
        answers_check_unreadable(request->message, request->floor + 1, UINT64_MAX);
    if (error->code == RAFTKV__V1__ERROR_CODE__ERROR_CODE_COMPACTED)
        answers_check_unreadable(request->message, 1, model_history_maybe_compacted());
    if (request->writes)
        judge_failed_write(request, error);
}

/* Most clients go on behind the page that they have. */
static void keep_next_page(struct request *request, const Raftkv__V1__ListResponse *list,
                           uint64_t rest) {
    struct client *client = request->client;

    if (!client || rest == 0 || chance_one_in(4))
        return;
    client->sequel = (struct sequel){
        .message = requests_next_page(++all.operations, request->message->list, list),
        .page = rest,
    };
}

/* A write that was decided may come once more, and must then get the same answer. */
static void keep_write(struct request *request, const Raftkv__V1__Response *response) {
    if (response->error && !is_decided(response->error))
        return;
    if (!response->error)
        session_written(request->client->session, request->message, response);
    if (chance_one_in(4))
        repeat(request, response);
}

static void judge(struct request *request, const Raftkv__V1__Response *response) {
    struct answer answer;
    uint64_t rest = 0;

    if (request->told) {
        record("#%" PRIu64 " = %d", request->number,
               response->error ? (int)response->error->code : 0);
        request->told(request->data, response);
        return;
    }
    if (request->answer) {
        record("#%" PRIu64 " = again", request->number);
        answers_check_again(request->message, request->answer, response);
        return;
    }
    if (response->error) {
        record("#%" PRIu64 " = %d%s", request->number, (int)response->error->code,
               response->error->outcome_unknown ? "?" : "");
        remark("%s", response->error->message);
        rights_check_refusal(&request->asker, request->writes, response->error,
                             is_stale(request->message) ? 0 : request->floor);
        judge_error(request, response->error);
        if (request->message->session > 0)
            keep_write(request, response);
        return;
    }
    record("#%" PRIu64 " = ok", request->number);
    answer = answers_check(request->message, request->writes, request->page, response, &rest);
    judge_time(request, &answer);
    if (!is_empty_transaction(request->message))
        rights_check_answer(&request->asker, request->writes, answer.revision, request->roles);
    if (response->body_case == RAFTKV__V1__RESPONSE__BODY_LIST)
        keep_next_page(request, response->list, rest);
    if (request->message->session > 0)
        keep_write(request, response);
    all.figures.transactions += response->body_case == RAFTKV__V1__RESPONSE__BODY_TRANSACTION;
    if (answer.wrote)
        all.figures.acknowledged++;
    else
        all.figures.reads++;
}

/* ---- requests ---- */

static void next_request(struct happening *happening);

static void free_request(struct request *request) {
    requests_free(request->message);
    raftkv__v1__response__free_unpacked(request->answer, NULL);
    free(request);
}

static void pause_client(struct client *client) {
    client->request = NULL;
    if (!all.stopping)
        world_after(chance_between(1, all.options.pause), &client->happening, next_request);
}

static void finish(struct request *request) {
    struct client *client = request->client;

    for (struct request **p = &all.requests; *p; p = &(*p)->next)
        if (*p == request) {
            *p = request->next;
            break;
        }
    if (client)
        pause_client(client);
    if (!request->watched)
        free_request(request);
}

/* When it must have been answered, by the world's clock and by the machine's. */
static uint64_t latest(const struct request *request) {
    uint64_t time = machine_excuse(request->machine, request->deadline) + ANSWER_GRACE;
    uint64_t by_clock =
        machine_clock_reaches(request->machine, request->clock_deadline + ANSWER_GRACE / MS);

    return by_clock > time ? by_clock : time;
}

static bool overdue(const struct request *request) {
    return world_now() > machine_excuse(request->machine, request->deadline) + ANSWER_GRACE &&
           machine_clock(request->machine) > request->clock_deadline + ANSWER_GRACE / MS;
}

static void answered(void *data, const Raftkv__V1__Response *response) {
    struct request *request = data;

    must(!request->answered, "a request was answered twice");
    request->answered = true;
    if (request->lost) {
        if (!request->watched)
            free_request(request);
        return;
    }
    must(!overdue(request), "%s answers #%" PRIu64 " too late", request->machine->name,
         request->number);
    judge(request, response);
    if (request->done && !response->error)
        *request->done = true;
    finish(request);
}

/* Every request is answered by its deadline, as long as the node lives. */
static void late(struct happening *happening) {
    struct request *request = container_of(happening, struct request, happening);

    request->watched = false;
    if (request->answered) {
        free_request(request);
        return;
    }
    if (!request->lost && !overdue(request)) {
        request->watched = true;
        world_at(latest(request) + 1, happening, late);
        return;
    }
    must(request->lost, "%s never answers #%" PRIu64, request->machine->name, request->number);
}

static struct service *service_of(const struct request *request) {
    return node_service(request->machine->node);
}

static bool mostly_has_room(struct flow *flow) {
    (void)flow;
    return !chance_one_in(4);
}

static void hand_in(struct request *request) {
    record("#%" PRIu64 " %s: %s", request->number, request->machine->name,
           requests_describe(request->message));
    request->next = all.requests;
    all.requests = request;
    request->watched = true;
    world_at(latest(request) + 1, &request->happening, late);
    flow_init(&request->flow, mostly_has_room);
    request->flow.unordered = request->message->body_case == RAFTKV__V1__REQUEST__BODY_PUT;
    service_handle_for(service_of(request), requests_copy(request->message),
                       &(struct service_caller){.door = "",
                                                .asker = request->asker,
                                                .client = request->connection,
                                                .holds_revision = request->holds_revision,
                                                .flow = &request->flow,
                                                .reply = answered,
                                                .data = request});
}

/* Mostly one that is a member. */
struct machine *clients_choose_machine(void) {
    struct machine *machine;

    if (!chance_one_in(10))
        return admin_any_member();
    machine = &machines[chance_between(1, machine_count)];
    for (unsigned i = 0; i < machine_count && !machine_up(machine); i++)
        machine = &machines[machine->number % machine_count + 1];
    return machine_up(machine) ? machine : NULL;
}

/* Takes the message. */
static struct request *new_request(struct machine *machine, struct client *client,
                                   Raftkv__V1__Request *message, uint64_t timeout) {
    struct request *request = xcalloc(1, sizeof *request);

    message->timeout_ms = (uint32_t)(timeout / MS);
    *request = (struct request){
        .client = client,
        .machine = machine,
        .asker = rights_asker(client && !client->session ? client->number : 0),
        .number = message->id,
        .message = message,
        .writes = requests_writes(message),
        .floor = all.floor,
        .shown = own_reads_floor(machine),
        .roles = rights_minimum_revision(machine),
        .begun = world_event_count(),
        .deadline = world_now() + timeout,
        .clock_deadline = machine_clock(machine) + timeout / MS,
    };
    if (message->body_case == RAFTKV__V1__REQUEST__BODY_LIST)
        request->page = answers_first_page(message->list);
    return request;
}

static struct request *new_question(struct machine *machine, Raftkv__V1__Request *message,
                                    uint64_t timeout, service_reply told, void *data) {
    struct request *request;

    message->id = ++all.operations;
    request = new_request(machine, NULL, message, timeout);
    request->told = told;
    request->data = data;
    return request;
}

static void ask(struct request *request) {
    struct machine *machine = request->machine;

    hand_in(request);
    machine_turn(machine);
}

void clients_ask(struct machine *machine, Raftkv__V1__Request *message, uint64_t timeout,
                 void (*told)(void *data, const Raftkv__V1__Response *response), void *data) {
    ask(new_question(machine, message, timeout, told, data));
}

void clients_ask_held(struct machine *machine, Raftkv__V1__Request *message, uint64_t timeout,
                      void (*told)(void *data, const Raftkv__V1__Response *response), void *data) {
    struct request *request = new_question(machine, message, timeout, told, data);

    request->holds_revision = true;
    ask(request);
}

void clients_ask_on(struct machine *machine, struct service_client *connection,
                    const struct asker *asker, Raftkv__V1__Request *message, uint64_t timeout,
                    service_reply told, void *data) {
    struct request *request = new_question(machine, message, timeout, told, data);

    request->connection = connection;
    request->asker = *asker;
    hand_in(request);
}

static Raftkv__V1__Request *draw_message(struct client *client) {
    uint64_t number = ++all.operations;
    Raftkv__V1__Request *message = client->session ? session_draw(client->session, number) : NULL;

    if (!message)
        message = requests_draw(&all.options.requests, number, all.floor);
    if (client->session && requests_writes(message))
        session_add(client->session, message);
    return message;
}

static struct request *go_on(struct client *client, struct machine *machine, uint64_t timeout) {
    struct sequel sequel = client->sequel;
    struct request *request = new_request(machine, client, sequel.message, timeout);

    client->sequel = (struct sequel){0};
    if (!request->writes) {
        request->page = sequel.page;
        return request;
    }
    request->again = true;
    request->floor = sequel.floor;
    request->begun = sequel.begun;
    request->answer = sequel.answer;
    all.figures.again++;
    return request;
}

static void next_request(struct happening *happening) {
    struct client *client = container_of(happening, struct client, happening);
    struct machine *machine = clients_choose_machine();
    uint64_t timeout = chance_latency(50 * MS, 10 * SECOND);

    if (!machine || all.stopping) {
        pause_client(client);
        return;
    }
    client->request = client->sequel.message
                          ? go_on(client, machine, timeout)
                          : new_request(machine, client, draw_message(client), timeout);
    hand_in(client->request);
    machine_turn(machine);
}

struct waiting {
    struct happening happening;
    struct machine *machine;
    uint64_t life;
};

static void reach(struct happening *happening) {
    struct waiting *waiting = container_of(happening, struct waiting, happening);
    struct machine *machine = waiting->machine;

    if (machine->life == waiting->life && machine_up(machine) && !all.stopping) {
        unsigned key = (unsigned)chance_below(all.options.requests.keys);

        hand_in(new_request(machine, NULL, requests_get(++all.operations, key), SECOND));
        machine_turn(machine);
    }
    free(waiting);
}

static void plan_read(struct machine *machine, uint64_t time) {
    struct waiting *waiting;

    if (all.options.count == 0)
        return;
    waiting = xcalloc(1, sizeof *waiting);
    waiting->machine = machine;
    waiting->life = machine->life;
    world_at(time, &waiting->happening, reach);
}

void clients_wait_for(struct machine *machine) {
    for (uint64_t i = chance_below(4); i > 0; i--)
        plan_read(machine, machine->paused_until);
    sessions_wait_for(machine);
}

void clients_read_until(struct machine *machine, uint64_t time) {
    for (uint64_t i = chance_below(40); i > 0; i--)
        plan_read(machine, chance_between(world_now(), time));
}

/* ---- beginning and end ---- */

void clients_start(const struct clients_options *options) {
    check(options->count <= CLIENTS_MAX && options->requests.keys <= MODEL_KEYS_MAX);
    all.options = *options;
    for (unsigned i = 0; i < options->count; i++) {
        all.clients[i].number = i + 1;
        if (i < options->sessions)
            all.clients[i].session = session_new();
        pause_client(&all.clients[i]);
    }
}

void clients_stop(void) {
    all.stopping = true;
    sessions_stop();
}

bool clients_idle(void) {
    return !all.requests;
}

void clients_lose(struct machine *machine) {
    struct request *next;

    for (struct request *request = all.requests; request; request = next) {
        next = request->next;
        if (request->machine != machine)
            continue;
        record("#%" PRIu64 " is lost", request->number);
        leave_unknown(request);
        if (request->told)
            request->told(request->data, NULL);
        request->lost = true;
        for (struct request **p = &all.requests; *p; p = &(*p)->next)
            if (*p == request) {
                *p = request->next;
                break;
            }
        if (request->client)
            pause_client(request->client);
    }
}

void clients_write(struct machine *machine, bool *ret_done) {
    struct request *request =
        new_request(machine, NULL, requests_put(++all.operations, 0, 16), 10 * SECOND);

    request->done = ret_done;
    hand_in(request);
    machine_turn(machine);
}

void clients_check(void) {
    const struct clients_figures *figures = &all.figures;
    uint64_t explained;

    for (unsigned i = 0; i < all.options.count; i++) {
        const struct sequel *left = &all.clients[i].sequel;

        if (left->message && requests_writes(left->message) && !left->answer)
            give_up(left->message, left->begun);
    }
    explained = figures->acknowledged + figures->conditions + figures->unknown + bursts_writes();
    history_check();
    must(model_commands() <= explained,
         "the log has %" PRIu64 " commands, but only %" PRIu64
         " operations were acknowledged, had their condition looked at, or have an unknown outcome",
         model_commands(), explained);
    for (size_t i = 0; i < all.refused_count; i++)
        must(model_operation(all.refused[i]) == 0,
             "#%" PRIu64 " was refused without a doubt, but took effect at %" PRIu64,
             all.refused[i], model_operation(all.refused[i]));
}

const struct clients_figures *clients_figures(void) {
    return &all.figures;
}
