/* Turns a program's request into a call, with a callback or blocking. */
#include <errno.h>

#include "base/version.h"
#include "library/request.h"
#include "library/connection.h"

static const Raftkv__V1__Request *message_of(const struct raftkv_request *request) {
    return request->encoded ? request->encoded : &request->message;
}

static bool is_watch(const struct raftkv_request *request) {
    return message_of(request)->body_case == RAFTKV__V1__REQUEST__BODY_WATCH;
}

/* Frees the request. */
static struct raftkv_pending *begin(struct raftkv_client *client, struct raftkv_request *request,
                                    struct receiver receiver) {
    bool watches = is_watch(request);
    uint32_t timeout_ms = request->timeout_ms;
    struct raftkv_pending *call;

    /* The operations of an oversized transaction have lost their data; see request_adopt(). */
    if (request->wrong && request->message.body_case == RAFTKV__V1__REQUEST__BODY_TRANSACTION)
        raftkv__v1__transaction_request__init(&request->body.transaction);
    if (timeout_ms == 0)
        timeout_ms = watches ? CALL_WITHOUT_TIMEOUT : client->timeout_ms;
    call = client_call_new(client, message_of(request), timeout_ms, receiver);
    if (watches)
        watch_begin(call);
    if (request->session)
        session_take(request->session, call);
    if (request->wrong)
        client_call_fail(call, request->wrong);
    raftkv_request_free(request);
    return call;
}

struct raftkv_pending *raftkv_call_async(struct raftkv_client *client,
                                         struct raftkv_request *request, raftkv_callback callback,
                                         void *data) {
    return begin(client, request, (struct receiver){.callback = callback, .data = data});
}

/* ---- blocking calls ---- */

struct waiter {
    bool done;
    struct raftkv_answer *answer;
};

static void take_answer(void *data, Raftkv__V1__Response **response,
                        const struct failure *failure) {
    struct waiter *waiter = data;

    if (!failure && (*response)->body_case == RAFTKV__V1__RESPONSE__BODY_PROGRESS)
        return;
    waiter->answer = answer_new(TAKE(*response), failure, 0);
    waiter->done = true;
}

static bool is_answered(const void *data) {
    const struct waiter *waiter = data;

    return waiter->done;
}

/* Decides whether a blocking call polls before it sends, to notice a connection that the node has
 * closed. A write sent on a closed connection would have an unknown outcome. The poll is skipped if
 * data has only just arrived on that connection. */
static enum loop_turn_start first_turn(const struct raftkv_client *client) {
    if (client->current && client->current->heard == loop_now())
        return TURN_TAKES_NO_EVENT;
    return TURN_POLLS;
}

int raftkv_call(struct raftkv_client *client, struct raftkv_request *request,
                struct raftkv_answer **ret) {
    struct waiter waiter = {0};
    struct raftkv_pending *call;
    int r;

    if (client->loop.turning) {
        raftkv_request_free(request);
        return client_note_errno(client, -EDEADLK);
    }
    if (is_watch(request))
        request_refuse(request, "A watch must be started with raftkv_call_async().");
    loop_begin_work(&client->loop);
    call = begin(client, request, (struct receiver){.take = take_answer, .data = &waiter});
    loop_end_work(&client->loop, first_turn(client));
    r = client_wait_until(client, is_answered, &waiter, -1);
    if (r < 0 && r != -ECANCELED && !waiter.done)
        call_free(call);
    if (r == 0)
        r = client_note_failure(client, raftkv_answer_failure(waiter.answer));
    if (r == 0 && ret)
        *ret = TAKE(waiter.answer);
    raftkv_answer_free(waiter.answer);
    return r;
}

/* ---- the library ---- */

const char *raftkv_library_version(void) {
    return raftkv_version;
}

const char *raftkv_error_name(int code) {
    return error_name((enum error_code)code);
}

int raftkv_error_is_temporary(int code) {
    return code == ERROR_NO_LEADER || code == ERROR_NOT_LEADER || code == ERROR_TIMEOUT ||
           code == ERROR_BUSY || code == ERROR_NO_SPACE || code == ERROR_UNAVAILABLE ||
           code == ERROR_SESSION_ENDED;
}
