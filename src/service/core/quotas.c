#include "service/core/quotas.h"

#include <search.h>
#include <stdio.h>
#include <string.h>

#include "base/memory.h"
#include "metrics/statistics.h"
#include "service/core/core.h"

#define NO_USER "(none)" /* no user can have this name */

struct amount {
    size_t count, bytes;
};

struct quota {
    char name[USER_NAME_MAX + 1]; /* first, so that a name can be looked for */
    struct amount used[QUOTA_KINDS];
    uint64_t refused;
};

static const struct {
    const char *name;
    struct amount limit;
} kinds[QUOTA_KINDS] = {
    [QUOTA_REQUESTS] = {"requests", {USER_REQUESTS_MAX, USER_REQUESTS_BYTES_MAX}},
    [QUOTA_WATCHES] = {"watches", {USER_WATCHES_MAX, USER_WATCH_KEYS_BYTES_MAX}},
};

static int compare_names(const void *a, const void *b) {
    return strcmp(a, b);
}

static struct quota *find_or_add(struct quotas *quotas, const char *name) {
    struct quota **found = tfind(name, &quotas->by_name, compare_names), *quota;

    if (found)
        return *found;
    quota = xcalloc(1, sizeof *quota);
    snprintf(quota->name, sizeof quota->name, "%s", name);
    if (!tsearch(quota, &quotas->by_name, compare_names))
        abort(); /* no memory */
    return quota;
}

int quota_charge(struct service *service, const struct asker *asker, enum quota_kind kind,
                 size_t bytes, struct quota_charge *ret, struct failure *failure) {
    const struct amount *limit = &kinds[kind].limit;
    const struct kv_user *user;
    struct quota *quota;
    struct amount *used;

    if (asker->machine || kv_access_is_open(service->access)) {
        *ret = (struct quota_charge){0};
        return 0;
    }
    user = service->authorizer->find_user(service->access, asker);
    quota = find_or_add(&service->quotas, user ? user->stored->user->name : NO_USER);
    used = &quota->used[kind];
    if (used->count >= limit->count || used->bytes + bytes > limit->bytes) {
        quota->refused++;
        return failure_set(failure, ERROR_BUSY,
                           "User %s has %zu %s (%zu bytes) open on member %s; the limit per user "
                           "is %zu (%zu bytes). The request had no effect.",
                           quota->name, used->count, kinds[kind].name, used->bytes,
                           service->identity->name, limit->count, limit->bytes);
    }
    used->count++;
    used->bytes += bytes;
    *ret = (struct quota_charge){quota, kind, bytes};
    return 0;
}

void quota_release(struct quotas *quotas, const struct quota_charge *charge) {
    struct quota *quota = charge->quota;

    if (!quota)
        return;
    quota->used[charge->kind].count--;
    quota->used[charge->kind].bytes -= charge->bytes;
    if (quota->used[QUOTA_REQUESTS].count > 0 || quota->used[QUOTA_WATCHES].count > 0 ||
        quota->refused > 0)
        return;
    tdelete(quota, &quotas->by_name, compare_names);
    free(quota);
}

static void add_statistics(const void *node, VISIT visit, void *statistics) {
    const struct quota *quota = *(const struct quota *const *)node;

    if (visit != postorder && visit != leaf)
        return;
    statistics_add(statistics, STATISTIC_USER_REQUESTS, quota->name,
                   quota->used[QUOTA_REQUESTS].count);
    statistics_add(statistics, STATISTIC_USER_BYTES, quota->name,
                   quota->used[QUOTA_REQUESTS].bytes);
    statistics_add(statistics, STATISTIC_USER_WATCHES, quota->name,
                   quota->used[QUOTA_WATCHES].count);
    statistics_add(statistics, STATISTIC_USER_REFUSED, quota->name, quota->refused);
}

void quotas_add_statistics(const struct quotas *quotas, struct statistics *statistics) {
    twalk_r(quotas->by_name, add_statistics, statistics);
}

void quotas_deinit(struct quotas *quotas) {
    tdestroy(TAKE(quotas->by_name), free);
}
