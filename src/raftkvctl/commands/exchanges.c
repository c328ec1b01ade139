/* Commands that are one request: what of the arguments stands in it, and how its answer is shown.
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/check.h"
#include "base/memory.h"
#include "base/without_const.h"
#include "proto/health.h"
#include "raftkvctl/commands/commands.h"
#include "raftkvctl/core/hints.h"
#include "raftkvctl/output/output_health.h"
#include "raftkvctl/output/text.h"
#include "raftkvctl/setup/setup.h"

/* Of whichever kind: the bodies of requests. */
union body {
    ProtobufCMessage base;
    Raftkv__V1__GetRequest get;
    Raftkv__V1__StatusRequest status;
    Raftkv__V1__MembersRequest members;
    Raftkv__V1__AddVoterRequest add_voter;
    Raftkv__V1__AddNonvoterRequest add_nonvoter;
    Raftkv__V1__AcceptRequest accept;
    Raftkv__V1__RejectRequest reject;
    Raftkv__V1__RemoveServerRequest remove_server;
    Raftkv__V1__DemoteVoterRequest demote_voter;
    Raftkv__V1__TransferLeadershipRequest transfer_leadership;
    Raftkv__V1__OperationRequest operation;
    Raftkv__V1__OperationsRequest operations;
    Raftkv__V1__StatsRequest stats;
    Raftkv__V1__BarrierRequest barrier;
    Raftkv__V1__VerifyLeaderRequest verify_leader;
    Raftkv__V1__SnapshotRequest snapshot;
    Raftkv__V1__WhoAmIRequest who_am_i;
};

struct exchange {
    const char *command;
    Raftkv__V1__Request__BodyCase kind;
    const ProtobufCMessageDescriptor *descriptor;
    /* Fills in the body, which is initialised. An exit status; not 0 after saying what is wrong.
     * NULL: nothing stands in it. */
    int (*fill)(union body *body, struct invocation *invocation);
    /* Returns an exit status. */
    int (*show)(struct invocation *invocation, const Response *response);
};

/* ---- keys ---- */

static int fill_get(union body *body, struct invocation *invocation) {
    body->get.key = bytes_field_of(invocation->arguments->positional[0]);
    body->get.stale = invocation->arguments->stale;
    body->get.min_revision = invocation->arguments->min_revision;
    body->get.revision = invocation->arguments->revision;
    return 0;
}

/* ---- the cluster ---- */

static int fill_status(union body *body, struct invocation *invocation) {
    (void)invocation;
    body->status.cluster = true;
    return 0;
}

static void report_unprotected(const Raftkv__V1__StatusResponse *status) {
    Raftkv__V1__MemberStatus *const *members = status->n_members ? status->members : &status->self;

    for (size_t i = 0; i < (status->n_members ? status->n_members : 1); i++)
        if (members[i]->unprotected)
            notice("Other machines can reach %s without TLS.", members[i]->name);
}

/* A terminal and JSON have these in the output itself. */
static void report_delays(const Raftkv__V1__StatusResponse *status, const Raftkv__V1__Health *health) {
    _cleanup_free_ char *slowness = text_cell(health->slowness);

    if (health->slowness[0])
        notice("%s", slowness);
    report_health_warnings(status, health, HEALTH_STUCK_TURN | HEALTH_EXPIRING_CLIENTS);
}

static int show_status(struct invocation *invocation, const Response *response) {
    _cleanup_(health_free) Raftkv__V1__Health *health = health_of_status(response->status);

    output_status(&invocation->output, response->status, health);
    output_last_backup(&invocation->output, response->status);
    fflush(invocation->output.file);
    /* A node that is in no cluster yet has no members, and that is no outage. */
    if ((health->state == RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNAVAILABLE ||
         health->state == RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNKNOWN) &&
        response->status->n_members > 0)
        report_health(invocation, response->status, health);
    if (!invocation->output.terminal && !invocation->output.json)
        report_delays(response->status, health);
    report_unprotected(response->status);
    if (!invocation->output.json)
        hints_for_alarms(stderr, invocation->output.line_width, response->status);
    if (!invocation->output.json && health->state == RAFTKV__V1__HEALTH_STATE__HEALTH_STATE_UNAVAILABLE)
        hint_for_lost_majority(stderr, response->status);
    return 0;
}

static int fill_members(union body *body, struct invocation *invocation) {
    body->members.stale = invocation->arguments->stale;
    return 0;
}

/* By its name, or its id as this program shows it or as D-Bus has it. */
static bool is_member(const Raftkv__V1__Member *member, const char *text) {
    char hexadecimal[17], decimal[21];

    snprintf(hexadecimal, sizeof hexadecimal, "%016" PRIx64, member->id);
    snprintf(decimal, sizeof decimal, "%" PRIu64, member->id);
    return strcmp(text, member->name) == 0 || strcasecmp(text, hexadecimal) == 0 ||
           strcmp(text, decimal) == 0;
}

static int show_members(struct invocation *invocation, const Response *response) {
    Raftkv__V1__MembersResponse shown = *response->members;
    const char *wanted =
        invocation->arguments->positional_count > 0 ? invocation->arguments->positional[0] : NULL;

    while (wanted && shown.n_members > 0 && !is_member(shown.members[0], wanted)) {
        shown.members++;
        shown.n_members--;
    }
    if (wanted && shown.n_members == 0)
        return fail_code(invocation, ERROR_NOT_FOUND, "No member has the name or ID %s.", wanted);
    if (wanted)
        shown.n_members = 1;
    output_members(&invocation->output, &shown);
    return 0;
}

static int fill_add_voter(union body *body, struct invocation *invocation) {
    body->add_voter.name = without_const(invocation->arguments->positional[0]);
    body->add_voter.peer_address = without_const(invocation->arguments->positional[1]);
    body->add_voter.expected_configuration_index = invocation->arguments->expected_index;
    return 0;
}

static int fill_add_nonvoter(union body *body, struct invocation *invocation) {
    body->add_nonvoter.name = without_const(invocation->arguments->positional[0]);
    body->add_nonvoter.peer_address = without_const(invocation->arguments->positional[1]);
    body->add_nonvoter.expected_configuration_index = invocation->arguments->expected_index;
    return 0;
}

static int fill_accept(union body *body, struct invocation *invocation) {
    body->accept.name = without_const(invocation->arguments->positional[0]);
    body->accept.nonvoter = invocation->arguments->nonvoter;
    body->accept.expected_configuration_index = invocation->arguments->expected_index;
    return 0;
}

static int fill_reject(union body *body, struct invocation *invocation) {
    body->reject.name = without_const(invocation->arguments->positional[0]);
    return 0;
}

static int show_rejected(struct invocation *invocation, const Response *response) {
    (void)response;
    output_rejected(&invocation->output, invocation->arguments->positional[0]);
    return 0;
}

static int fill_remove_server(union body *body, struct invocation *invocation) {
    body->remove_server.name = without_const(invocation->arguments->positional[0]);
    body->remove_server.expected_configuration_index = invocation->arguments->expected_index;
    body->remove_server.force = invocation->arguments->force;
    return 0;
}

static int fill_demote_voter(union body *body, struct invocation *invocation) {
    body->demote_voter.name = without_const(invocation->arguments->positional[0]);
    body->demote_voter.expected_configuration_index = invocation->arguments->expected_index;
    body->demote_voter.force = invocation->arguments->force;
    return 0;
}

static int show_removal(struct invocation *invocation, const Response *response) {
    output_configuration(&invocation->output, response->configuration);
    fflush(invocation->output.file);
    leave_advise(invocation, invocation->arguments->positional[0]);
    return 0;
}

static int fill_transfer(union body *body, struct invocation *invocation) {
    if (invocation->arguments->positional_count > 0)
        body->transfer_leadership.name = without_const(invocation->arguments->positional[0]);
    return 0;
}

/* ---- operations ---- */

/*
 * Reads a token as this program shows it, in hexadecimal, or as D-Bus has it: the operation's path,
 * or the decimal number at its end. A token has 48 bits, or hardly more: without the zeros before
 * it 12 hexadecimal digits, so a longer number that does not begin with 0 is decimal.
 */
static bool read_token(const char *text, uint64_t *ret) {
    enum { HEXADECIMAL_DIGITS = 12 };
    const char *slash = strrchr(text, '/');
    const char *name = slash ? slash + 1 : text;
    bool is_number = *name != '0' && name[strspn(name, "0123456789")] == 0;
    bool is_decimal = is_number && (slash || strlen(name) > HEXADECIMAL_DIGITS);
    char *end;

    errno = 0;
    *ret = strtoull(name, &end, is_decimal ? 10 : 16);
    return *name && !*end && !errno;
}

static int fill_operation(union body *body, struct invocation *invocation,
                          Raftkv__V1__OperationAction action) {
    const char *text = invocation->arguments->positional[0];

    body->operation.action = action;
    if (read_token(text, &body->operation.token))
        return 0;
    return fail_usage(
        invocation, "Invalid token \"%s\". Run \"raftkvctl operations\" to list the tokens.", text);
}

static int fill_await(union body *body, struct invocation *invocation) {
    return fill_operation(body, invocation, RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_AWAIT);
}

static int fill_cancel(union body *body, struct invocation *invocation) {
    return fill_operation(body, invocation, RAFTKV__V1__OPERATION_ACTION__OPERATION_ACTION_CANCEL);
}

/* ---- all commands ---- */

/* For a response that needs only to be printed. Only await can receive one of another kind. */
static int show_response(struct invocation *invocation, const Response *response) {
    const struct output *output = &invocation->output;

    switch (response->body_case) {
    case RAFTKV__V1__RESPONSE__BODY_GET:
        output_get(output, response->get, invocation->arguments->raw);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_PENDING:
        output_pending(output, response->pending);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_CONFIGURATION:
        output_configuration(output, response->configuration);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_TRANSFER_LEADERSHIP:
        output_transfer(output, response->transfer_leadership);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_VERIFY_LEADER:
        output_verify_leader(output, response->verify_leader);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_BARRIER:
        output_barrier(output, response->barrier);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_WHO_AM_I:
        output_who_am_i(output, response->who_am_i);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_STATS:
        output_stats(output, response->stats);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_SNAPSHOT:
        output_snapshot(output, response->snapshot);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_OPERATIONS:
        output_operations(output, response->operations->operations,
                          response->operations->n_operations);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_OPERATION:
        output_operations(output, &response->operation->operation, 1);
        return 0;
    case RAFTKV__V1__RESPONSE__BODY_BACKUP:
        output_backup_read(output);
        return 0;
    default:
        return fail_local(invocation,
                          "The operation finished, but this version of raftkvctl cannot show its "
                          "result.");
    }
}

/* The operation's error or result is that of the command. */
static int show_awaited(struct invocation *invocation, const Response *response) {
    const Response *result = response->operation->result;

    return result->error ? fail_call(invocation, 0, result, NULL)
                         : show_response(invocation, result);
}

#define KIND(NAME, name) RAFTKV__V1__REQUEST__BODY_##NAME, &raftkv__v1__##name##_request__descriptor

static const struct exchange exchanges[] = {
    {"get", KIND(GET, get), fill_get, show_response},
    {"status", KIND(STATUS, status), fill_status, show_status},
    {"members", KIND(MEMBERS, members), fill_members, show_members},
    {"add-voter", KIND(ADD_VOTER, add_voter), fill_add_voter, show_response},
    {"add-nonvoter", KIND(ADD_NONVOTER, add_nonvoter), fill_add_nonvoter, show_response},
    {"accept", KIND(ACCEPT, accept), fill_accept, show_response},
    {"reject", KIND(REJECT, reject), fill_reject, show_rejected},
    {"remove-server", KIND(REMOVE_SERVER, remove_server), fill_remove_server, show_removal},
    {"demote-voter", KIND(DEMOTE_VOTER, demote_voter), fill_demote_voter, show_response},
    {"transfer-leadership", KIND(TRANSFER_LEADERSHIP, transfer_leadership), fill_transfer,
     show_response},
    {"verify-leader", KIND(VERIFY_LEADER, verify_leader), NULL, show_response},
    {"barrier", KIND(BARRIER, barrier), NULL, show_response},
    {"stats", KIND(STATS, stats), NULL, show_response},
    {"snapshot", KIND(SNAPSHOT, snapshot), NULL, show_response},
    {"whoami", RAFTKV__V1__REQUEST__BODY_WHO_AM_I, &raftkv__v1__who_am_irequest__descriptor, NULL,
     show_response},
    {"operations", KIND(OPERATIONS, operations), NULL, show_response},
    {"await", KIND(OPERATION, operation), fill_await, show_awaited},
    {"cancel", KIND(OPERATION, operation), fill_cancel, show_response},
};

static const struct exchange *find(const char *command) {
    for (size_t i = 0; i < sizeof exchanges / sizeof exchanges[0]; i++)
        if (strcmp(exchanges[i].command, command) == 0)
            return &exchanges[i];
    check(!"the table of commands names only those");
    return NULL;
}

static int carry_out(struct invocation *invocation, const struct exchange *exchange) {
    _cleanup_(response_free) Response *response = NULL;
    Request request = RAFTKV__V1__REQUEST__INIT;
    union body body;
    int status = 0;

    protobuf_c_message_init(exchange->descriptor, &body);
    if (exchange->fill)
        status = exchange->fill(&body, invocation);
    if (status != 0)
        return status;
    request.body_case = exchange->kind;
    request_set_body(&request, &body);
    status = invocation_call(invocation, &request, &response);
    return status != 0 ? status : exchange->show(invocation, response);
}

int run_exchange(struct invocation *invocation, const struct arguments *arguments) {
    return carry_out(invocation, find(arguments->command->name));
}

int run_member_list(struct invocation *invocation, const struct arguments *arguments) {
    static const struct exchange pending = {"members", KIND(PENDING, pending), NULL, show_response};

    if (!arguments->pending)
        return carry_out(invocation, find("members"));
    if (arguments->positional_count == 0)
        return carry_out(invocation, &pending);
    return fail_usage(invocation, "MEMBER cannot be used with --pending.");
}

int run_member_add(struct invocation *invocation, const struct arguments *arguments) {
    return carry_out(invocation, find(arguments->nonvoter ? "add-nonvoter" : "add-voter"));
}

int run_member_remove(struct invocation *invocation, const struct arguments *arguments) {
    (void)arguments;
    return carry_out(invocation, find("remove-server"));
}
