/* health, for scripts and load balancers, and what status says of the cluster as a whole. */
#include <string.h>

#include "base/memory.h"
#include "client/commands/commands.h"
#include "client/commands/degraded.h"
#include "client/output/json.h"
#include "client/output/text.h"

static void output_healthy(const struct output *output,
                           const Raftkv__V1__VerifyLeaderResponse *response) {
    _cleanup_free_ char *leader =
        text_escape((const uint8_t *)response->leader, strlen(response->leader));
    struct json_object *object;

    if (!output->json) {
        fprintf(output->file, "healthy: a majority follows %s\n", leader);
        return;
    }
    object = json_object_new_object();
    json_add_boolean(object, "healthy", true);
    json_add_string(object, "leader", response->leader);
    json_add_number(object, "term", response->term);
    json_print(output, object);
}

/* `error` is NULL if no node could be reached. `problems` may be NULL. */
static void output_unhealthy(const struct output *output, const char *error, const char *message,
                             struct json_object *problems) {
    struct json_object *object;

    if (!output->json)
        return; /* it is said on standard error */
    object = json_object_new_object();
    json_add_boolean(object, "healthy", false);
    json_object_object_add(object, "error", error ? json_object_new_string(error) : NULL);
    json_add_string(object, "message", message);
    if (problems)
        json_object_object_add(object, "problems", json_object_get(problems));
    json_print(output, object);
}

static int report_degraded(struct session *session, struct json_object *problems) {
    Raftkv__V1__Error error;
    _cleanup_free_ char *message = xstrdup("The cluster is degraded:");

    for (size_t i = 0, count = json_object_array_length(problems); i < count; i++) {
        _cleanup_free_ char *start = message;

        message = xasprintf("%s %s%c", start,
                            json_object_get_string(json_object_array_get_idx(problems, i)),
                            i + 1 < count ? ';' : '.');
    }
    output_unhealthy(&session->output, error_name(ERROR_UNAVAILABLE), message, problems);
    raftkv__v1__error__init(&error);
    error.code = RAFTKV__V1__ERROR_CODE__ERROR_CODE_UNAVAILABLE;
    error.message = message;
    return report_error(session->errors, &error);
}

static void problems_free(struct json_object **problems) {
    json_object_put(*problems);
}

int run_health(struct session *session, const struct arguments *arguments) {
    Raftkv__V1__VerifyLeaderRequest body = RAFTKV__V1__VERIFY_LEADER_REQUEST__INIT;
    Raftkv__V1__Request request = RAFTKV__V1__REQUEST__INIT;
    _cleanup_(response_free) Raftkv__V1__Response *response = NULL;
    _cleanup_(problems_free) struct json_object *problems = json_object_new_array();
    uint32_t timeout_ms = arguments->timeout_given ? arguments->timeout_ms : HEALTH_TIMEOUT_MS;
    uint64_t half_time = transport_now() + timeout_ms / 2;
    struct failure failure = {0};
    int r;

    if (!arguments->timeout_given)
        transport_set_deadline(session->transport, transport_now() + HEALTH_TIMEOUT_MS);
    request.body_case = RAFTKV__V1__REQUEST__BODY_VERIFY_LEADER;
    request.verify_leader = &body;
    progress_set_waiting(true);
    r = transport_call(session->transport, &request, &response, &failure);
    if (r == 0 && !response->error && arguments->strict)
        r = degraded_find(session->transport, half_time, problems, &failure);
    progress_end();
    if (json_object_array_length(problems) > 0)
        return report_degraded(session, problems);
    if (r == 0 && !response->error) {
        output_healthy(&session->output, response->verify_leader);
        return 0;
    }
    if (r < 0) {
        output_unhealthy(&session->output, NULL, failure.message, NULL);
        fprintf(session->errors, "raftkvctl: no node could be reached: %s\n", failure.message);
        return EXIT_STATUS_LOCAL;
    }
    if (r == 0)
        failure_set(&failure, (enum error_code)response->error->code, "%s",
                    response->error->message);
    output_unhealthy(&session->output, error_name(failure.code), failure.message, NULL);
    return report_failure(session->errors, &failure);
}

void report_majority(FILE *file, const Raftkv__V1__StatusResponse *status) {
    unsigned voters = 0, answering = 0;
    bool led = false;

    for (size_t i = 0; i < status->n_members; i++) {
        const Raftkv__V1__MemberStatus *member = status->members[i];

        led |= member->answers && member->state == RAFTKV__V1__STATE__STATE_LEADER;
        if (member->role != RAFTKV__V1__ROLE__ROLE_VOTER)
            continue;
        voters++;
        answering += member->answers != 0;
    }
    if (voters > 0 && answering <= voters / 2)
        fprintf(file,
                "raftkvctl: %u of %u voters answer, so there is no majority: writes fail, and "
                "only stale reads succeed.\n",
                answering, voters);
    else if (voters > 0 && !led)
        fputs("raftkvctl: The cluster has no leader now.\n", file);
}
