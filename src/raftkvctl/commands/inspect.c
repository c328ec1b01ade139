/* verify and usage: the commands that make nodes read all their data. */
#include <sys/param.h>

#include "base/limits.h"
#include "base/memory.h"
#include "raftkvctl/commands/commands.h"

/* Sends a request that may take long. Without --timeout=, the default timeout covers only a first,
 * cheap request that reaches a node and its leader. The real one gets the maximum. */
static int call_patiently(struct invocation *invocation, Request *request, Response **ret) {
    Raftkv__V1__MembersRequest members = RAFTKV__V1__MEMBERS_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int status;

    if (invocation->arguments->timeout_given)
        return invocation_call(invocation, request, ret);
    members.stale = invocation->arguments->stale;
    status = invocation_call(invocation, REQUEST_OF(MEMBERS, members, &members), &response);
    if (status != 0)
        return status;
    transport_set_deadline(invocation->transport, transport_now() + REQUEST_TIMEOUT_MAX_MS);
    return invocation_call(invocation, request, ret);
}

static int report_verdicts(struct invocation *invocation,
                           const Raftkv__V1__VerifyResponse *result) {
    size_t differing = 0, agreeing = 0;

    for (size_t i = 0; i < result->n_members; i++) {
        differing += result->members[i]->verdict == RAFTKV__V1__VERDICT__VERDICT_DIFFERS;
        agreeing += result->members[i]->verdict == RAFTKV__V1__VERDICT__VERDICT_AGREES;
    }
    if (differing > 0)
        return fail_status(invocation, EXIT_STATUS_DIFFERS,
                           "The data of %zu of %zu members differs; see verify in raftkvctl(1).",
                           differing, result->n_members);
    if (agreeing == result->n_members)
        return 0;
    return fail_status(invocation, EXIT_STATUS_INCOMPLETE,
                       "%zu of %zu members could not be checked.", result->n_members - agreeing,
                       result->n_members);
}

int run_verify(struct invocation *invocation, const struct arguments *) {
    Raftkv__V1__VerifyRequest body = RAFTKV__V1__VERIFY_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int status;

    progress_phase("comparing the members' data");
    status = call_patiently(invocation, REQUEST_OF(VERIFY, verify, &body), &response);
    if (status != 0)
        return status;
    output_verdicts(&invocation->output, response->verify);
    fflush(invocation->output.file);
    return report_verdicts(invocation, response->verify);
}

int run_usage(struct invocation *invocation, const struct arguments *arguments) {
    Raftkv__V1__UsageRequest body = RAFTKV__V1__USAGE_REQUEST__INIT;
    _cleanup_(response_free) Response *response = NULL;
    int status;

    body.prefix = bytes_field_of(arguments->positional[0] ?: "");
    body.separator = bytes_field_of(arguments->separator ?: "");
    body.depth = (uint32_t)MIN(arguments->depth, UINT32_MAX);
    body.limit = (uint32_t)MIN(arguments->limit, UINT32_MAX);
    body.stale = arguments->stale;
    progress_phase("measuring usage");
    status = call_patiently(invocation, REQUEST_OF(USAGE, usage, &body), &response);
    if (status == 0)
        output_usage(&invocation->output, response->usage);
    return status;
}
