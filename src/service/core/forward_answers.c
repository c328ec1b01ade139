#include "service/core/forward_answers.h"

#include "service/core/core.h"

enum {
    BACKLOG_MAX = LINK_QUEUE_SIZE_MAX / 2, /* the other half is left to raft */
    /* Above this many held bytes, large forwarded reads wait. */
    HELD_PAUSE = 16 * 1024 * 1024,
    /* The limit on held bytes. */
    HELD_MAX = CLIENT_OUTPUT_TOTAL_MAX,
};

struct held_answer {
    struct list link;
    uint64_t member;
    uint64_t deadline; /* the member stops waiting for the response at this time */
    uint8_t *data;
    size_t size;
};

static bool has_capacity(struct flow *flow) {
    return container_of(flow, struct forward_answers, flow)->bytes < HELD_PAUSE;
}

static bool link_has_capacity(struct host *host, uint64_t member, size_t size) {
    return host->backlog(host, member) + size <= BACKLOG_MAX;
}

static void forget(struct forward_answers *answers, struct held_answer *held) {
    list_remove(&held->link);
    answers->count--;
    answers->bytes -= held->size;
    free(held->data);
    free(held);
}

void forward_answers_init(struct forward_answers *answers) {
    flow_init(&answers->flow, has_capacity);
    list_init(&answers->held);
}

void forward_answers_deinit(struct forward_answers *answers) {
    LIST_EACH (struct held_answer, answer, &answers->held, link)
        forget(answers, answer);
}

void forward_answers_send(const struct call *call, const Raftkv__V1__PeerMessage *message) {
    struct forward_answers *answers = &call->service->forward_answers;
    struct host *host = call->service->host;
    struct held_answer *held;
    size_t size;
    uint8_t *data = pack(&message->base, 0, &size);

    if (size <= SMALL_RESPONSE_MAX || link_has_capacity(host, call->from, size) ||
        answers->bytes + size > HELD_MAX) {
        host->send(host, call->from, false, data, size);
        return;
    }
    held = xmalloc(sizeof *held);
    *held = (struct held_answer){
        .member = call->from, .deadline = call->deadline.time, .data = data, .size = size};
    list_append(&answers->held, &held->link);
    answers->count++;
    answers->bytes += size;
}

void forward_answers_flush(struct service *service) {
    struct forward_answers *answers = &service->forward_answers;
    struct host *host = service->host;

    LIST_EACH (struct held_answer, held, &answers->held, link) {
        if (link_has_capacity(host, held->member, held->size))
            host->send(host, held->member, false, TAKE(held->data), held->size);
        if (!held->data || host->now(host) >= held->deadline)
            forget(answers, held);
    }
}
