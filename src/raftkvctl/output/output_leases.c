/* How raftkvctl shows leases. */
#include <inttypes.h>

#include "base/memory.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/output.h"
#include "raftkvctl/output/text.h"

static struct json_object *json_lease(const Raftkv__V1__Lease *lease) {
    struct json_object *object = json_object_new_object();

    json_add_number(object, "lease", lease->id);
    return json_add_fields(object, lease, "ttl_ms", "remaining_ms", "key_count");
}

void output_lease_granted(const struct output *output, uint64_t lease) {
    struct json_object *object = json_object_new_object();

    json_add_number(object, "lease", lease);
    json_print_or_text(output, object, "%" PRIu64 "\n", lease);
}

void output_lease_renewed(const struct output *output, uint64_t lease) {
    if (output->json)
        output_lease_granted(output, lease);
    else
        fputs("renewed\n", output->file);
}

void output_lease_revoked(const struct output *output,
                          const Raftkv__V1__RevokeLeaseResponse *response) {
    Raftkv__V1__DeleteResponse deleted = RAFTKV__V1__DELETE_RESPONSE__INIT;

    deleted.revision = response->revision;
    deleted.deleted = response->deleted;
    output_delete_range(output, &deleted);
}

static struct table *new_table(void) {
    static const char *const headers[] = {"LEASE", "SECONDS", "REMAINING", "KEYS", NULL};

    return table_new(headers);
}

static void add_row(struct table *table, const Raftkv__V1__Lease *lease) {
    table_add_number(table, lease->id, 0);
    /* Formatting a double is slow, so the usual cases do without. */
    if (lease->ttl_ms % 1000 == 0 && lease->ttl_ms / 1000 < 1000000)
        table_add_number(table, lease->ttl_ms / 1000, 0);
    else
        table_add_format(table, "%g", (double)lease->ttl_ms / 1000);
    if (lease->remaining_ms % 100 != 50)
        table_add_number(table, (lease->remaining_ms + 50) / 100, 1);
    else
        table_add_format(table, "%.1f", (double)lease->remaining_ms / 1000);
    table_add_number(table, lease->key_count, 0);
}

void output_lease(const struct output *output, const Raftkv__V1__Lease *lease) {
    struct json_object *object, *keys;
    struct table *table;

    if (!output->json) {
        table = new_table();
        add_row(table, lease);
        table_print(table, output->file, output->color);
        table_free(table);
        for (size_t i = 0; i < lease->n_keys; i++) {
            _cleanup_free_ char *key = text_escape(lease->keys[i].data, lease->keys[i].len);

            fprintf(output->file, "%s\n", key);
        }
        return;
    }
    object = json_lease(lease);
    keys = json_object_new_array();
    for (size_t i = 0; i < lease->n_keys; i++) {
        struct json_object *key = json_object_new_object();

        json_add_bytes(key, "key", &lease->keys[i]);
        json_object_array_add(keys, key);
    }
    json_object_object_add(object, "keys", keys);
    json_print(output, object);
}

void output_leases_begin(struct output_leases *leases, const struct output *output) {
    *leases = (struct output_leases){.output = output};
    if (output->json)
        json_array_print(output, &leases->array, "leases", NULL);
    else
        leases->table = new_table();
}

void output_leases_page(struct output_leases *leases, const Raftkv__V1__LeasesResponse *page) {
    const struct output *output = leases->output;

    for (size_t i = 0; i < page->n_leases; i++) {
        if (output->json)
            json_array_print(output, &leases->array, "leases", json_lease(page->leases[i]));
        else
            add_row(leases->table, page->leases[i]);
    }
    if (leases->table)
        table_print(leases->table, output->file, output->color);
}

void output_leases_end(struct output_leases *leases) {
    if (leases->output->json)
        fputs(" ] }\n", leases->output->file);
    leases->table = table_free(leases->table);
}
