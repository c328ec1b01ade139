/*
 * Executing a request makes several copies of it: the decoded form, one for the service, and one
 * for the log. Large requests of one account therefore take turns, and stay undecoded while they
 * wait.
 */
#include "api/rpc/private.h"
#include "net/accounts.h"

enum {
    EXECUTING_MAX = 16 * 1024 * 1024,
    /* A JSON request counts as this many times its size. Decoding JSON blocks the event loop for
     * far longer than decoding protobuf, while the timeouts of executing requests keep running. */
    JSON_WEIGHT = 8,
};

static void grant_turns(struct account *account) {
    struct list *link;

    while (account->executing < EXECUTING_MAX && (link = list_pop(&account->waiting))) {
        struct rpc_call *call = container_of(link, struct rpc_call, turn_link);

        account->executing += call->turn_bytes;
        http_wake(call->stream);
    }
}

bool rpc_take_turn(struct rpc_call *call, size_t size) {
    if (call->turn_bytes > 0)
        return list_empty(&call->turn_link);
    /* Always queue the call: a single read can hold several compressed requests of the largest
     * size. */
    call->turn_bytes = rpc_is_json(call) ? JSON_WEIGHT * size : size;
    list_append(&call->account->waiting, &call->turn_link);
    grant_turns(call->account);
    return false;
}

void rpc_end_turn(struct rpc_call *call) {
    if (call->turn_bytes == 0)
        return;
    if (list_empty(&call->turn_link))
        call->account->executing -= call->turn_bytes;
    list_remove(&call->turn_link);
    call->turn_bytes = 0;
    grant_turns(call->account);
}
