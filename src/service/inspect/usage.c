/* Adds up keys and their history by prefix. It reads no value. */
#include "base/check.h"
#include "kv/mvcc/sizes.h"
#include "service/core/core.h"
#include "service/core/read.h"
#include "service/core/validate.h"
#include "service/inspect/inspect.h"
#include "service/inspect/usage_groups.h"
#include "service/auth/rights.h"

struct usage_read {
    struct kv_size_scan scan;
    struct usage_groups groups;
};

static int validate_usage(const Raftkv__V1__Request *request, struct failure *failure) {
    const Raftkv__V1__UsageRequest *usage = request->usage;
    Raftkv__V1__KeyRange range = RAFTKV__V1__KEY_RANGE__INIT;

    if (usage->separator.len > 1)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The separator has %zu bytes; it must be one byte.",
                           usage->separator.len);
    if (usage->limit > USAGE_GROUPS_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The limit is %u groups; at most %d are allowed.", usage->limit,
                           USAGE_GROUPS_MAX);
    range.prefix = usage->prefix;
    return validate_key_range(&range, failure);
}

static void keys_of_usage(struct look *look, const Raftkv__V1__Request *request) {
    look_at_range(look, KV_READ, &(struct kv_range){.prefix = bytes_in(request->usage->prefix)});
}

static void add_version(void *data, struct bytes key, bool is_current, uint64_t bytes) {
    Raftkv__V1__Usage *group = usage_groups_select(data, key);

    if (is_current) {
        group->keys++;
        group->bytes += bytes;
    } else {
        group->history_versions++;
        group->history_bytes += bytes;
    }
}

static int step_usage(struct read *read, size_t *bytes) {
    const Raftkv__V1__UsageRequest *request = read->call->request->usage;
    struct usage_read *usage = read->data;
    const Raftkv__V1__UsageResponse *result = &usage->groups.result;
    int r;

    if (!result->groups) {
        usage_groups_init(&usage->groups, request);
        usage->scan.range.prefix = bytes_in(request->prefix);
    }
    r = kv_scan_sizes(&read->slice, &usage->scan, add_version, &usage->groups);
    for (size_t i = 0; i < result->n_groups; i++)
        *bytes += sizeof **result->groups + result->groups[i]->prefix.len;
    return r;
}

static void answer_usage(struct read *read) {
    Raftkv__V1__UsageResponse *body;
    struct usage_read *usage = read->data;

    check(read->result == 0);
    body = usage_groups_finish(&usage->groups);
    body->revision = read->slice.revision;
    call_answer(read->call, RESPONSE_OF(USAGE, usage, body));
}

static void release_usage(struct read *read) {
    struct usage_read *usage = read->data;

    usage_groups_deinit(&usage->groups);
    buffer_deinit(&usage->scan.position.resume);
}

static void execute_usage(struct call *call) {
    read_start(call, call->request->usage->stale, 0);
}

static const struct reader usage_reader = {
    .size = sizeof(struct usage_read),
    .step = step_usage,
    .answer = answer_usage,
    .release = release_usage,
};

const struct request_handler usage_handlers[] = {
    {
        .body = RAFTKV__V1__REQUEST__BODY_USAGE,
        .needs = NEEDS_KEYS,
        .keys = keys_of_usage,
        .validate = validate_usage,
        .execute = execute_usage,
        .reads_state = true,
        .reader = &usage_reader,
    },
    {0},
};
