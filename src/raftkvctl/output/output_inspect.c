/* How raftkvctl shows the results of verify and usage. */
#include <inttypes.h>

#include "base/memory.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/table.h"
#include "raftkvctl/output/text.h"

/* ---- verify ---- */

static const char *verdict_name(Raftkv__V1__Verdict verdict) {
    if (verdict == RAFTKV__V1__VERDICT__VERDICT_AGREES)
        return "agrees";
    return verdict == RAFTKV__V1__VERDICT__VERDICT_DIFFERS ? "differs" : "unchecked";
}

static struct json_object *json_verdicts(const Raftkv__V1__VerifyResponse *result) {
    struct json_object *document = json_from_fields(result, "revision");
    struct json_object *list = json_add_array(document, "members");

    for (size_t i = 0; i < result->n_members; i++) {
        const Raftkv__V1__VerifiedMember *member = result->members[i];
        struct json_object *object = json_from_fields(member, "name");

        json_add_string(object, "verdict", verdict_name(member->verdict));
        if (member->hash != 0) {
            json_add_id(object, "hash", member->hash);
            json_add_fields(object, member, "keys");
        }
        json_add_fields(object, member, "detail");
        json_object_array_add(list, object);
    }
    return document;
}

void output_verdicts(const struct output *output, const Raftkv__V1__VerifyResponse *result) {
    static const char *const headers[] = {"MEMBER", "VERDICT", "KEYS", "HASH", "DETAIL", NULL};
    struct table *table;

    if (output->json) {
        json_print(output, json_verdicts(result));
        return;
    }
    table = table_new(headers);
    for (size_t i = 0; i < result->n_members; i++) {
        const Raftkv__V1__VerifiedMember *member = result->members[i];

        table_add(table, text_cell(member->name));
        table_add(table, text_cell(verdict_name(member->verdict)));
        table_add(table, member->hash ? xasprintf("%" PRIu64, member->keys) : text_cell(""));
        table_add(table, member->hash ? xasprintf("%016" PRIx64, member->hash) : text_cell(""));
        table_add(table, text_cell(member->detail));
    }
    table_print(table, output->file, output->color);
    table_free(table);
    fprintf(output->file, "Compared at revision %" PRIu64 ".\n", result->revision);
}

/* ---- usage ---- */

static struct json_object *json_group(const Raftkv__V1__Usage *usage) {
    return json_from_fields(usage, "prefix", "keys", "bytes", "history_versions", "history_bytes");
}

static struct json_object *json_usage(const Raftkv__V1__UsageResponse *result) {
    struct json_object *document = json_object_new_object();
    struct json_object *list = json_add_array(document, "groups");

    for (size_t i = 0; i < result->n_groups; i++)
        json_object_array_add(list, json_group(result->groups[i]));
    json_object_object_add(document, "total", json_group(result->total));
    json_add_fields(document, result, "omitted", "revision");
    return document;
}

/* Formats a size as "du -h" does, so that "sort -h" understands it. */
static char *size_cell(uint64_t bytes) {
    const char *unit = "KMGTPE";
    double size = (double)bytes / 1024;

    if (bytes < 1024)
        return xasprintf("%" PRIu64, bytes);
    while (size >= 1024) {
        size /= 1024;
        unit++;
    }
    return xasprintf("%.1f%c", size, *unit);
}

static void add_group(struct table *table, const Raftkv__V1__Usage *usage, char *name) {
    table_add_format(table, "%" PRIu64, usage->keys);
    table_add(table, size_cell(usage->bytes));
    table_add_format(table, "%" PRIu64, usage->history_versions);
    table_add(table, size_cell(usage->history_bytes));
    table_add(table, name);
}

void output_usage(const struct output *output, const Raftkv__V1__UsageResponse *result) {
    static const char *const headers[] = {"KEYS",    "SIZE",   "OLD-VERSIONS",
                                          "HISTORY", "PREFIX", NULL};
    Raftkv__V1__Usage rest = *result->total;
    struct table *table;

    if (output->json) {
        json_print(output, json_usage(result));
        return;
    }
    table = table_new(headers);
    for (size_t i = 0; i < result->n_groups; i++) {
        const Raftkv__V1__Usage *group = result->groups[i];

        add_group(table, group, text_escape(group->prefix.data, group->prefix.len));
        rest.keys -= group->keys;
        rest.bytes -= group->bytes;
        rest.history_versions -= group->history_versions;
        rest.history_bytes -= group->history_bytes;
    }
    if (result->omitted > 0)
        add_group(table, &rest, xasprintf("(%" PRIu64 " more)", result->omitted));
    add_group(table, result->total, xstrdup("(total)"));
    table_print(table, output->file, output->color);
    table_free(table);
}
