/* Prints certificates and requests as a table or as JSON. */
#include <string.h>
#include <time.h>

#include "raftkvctl/certificates/certificate.h"
#include "raftkvctl/output/json.h"
#include "raftkvctl/output/text.h"

static const char *kind_word(enum certificate_kind kind) {
    switch (kind) {
    case CERTIFICATE_AUTHORITY:
        return "authority";
    case CERTIFICATE_NODE:
        return "node";
    case CERTIFICATE_USER:
        return "user";
    default:
        return "other";
    }
}

static void json_add_time(struct json_object *object, const char *name, bool known,
                          int64_t seconds) {
    json_object_object_add(object, name,
                           known ? json_object_new_string(certificate_time(seconds).text) : NULL);
}

static struct json_object *json_addresses(const char *addresses) {
    _cleanup_free_ char *copy = xstrdup(addresses);
    struct json_object *array = json_object_new_array();
    char *rest = copy, *address;

    while ((address = strsep(&rest, ",")))
        if (*address)
            json_object_array_add(array, json_object_new_string(address));
    return array;
}

static struct json_object *json_certificate(const char *path,
                                            const struct certificate_summary *summary) {
    struct json_object *object = json_object_new_object();
    bool is_signed = summary->issuer != NULL;

    json_object_object_add(object, "file", path ? json_object_new_string(path) : NULL);
    json_add_string(object, "kind", kind_word(summary->identity.kind));
    json_add_boolean(object, "signed", is_signed);
    json_add_string(object, "name", summary->identity.name);
    json_object_object_add(object, "addresses", json_addresses(summary->identity.addresses));
    json_object_object_add(object, "issuer",
                           is_signed ? json_object_new_string(summary->issuer) : NULL);
    json_add_time(object, "from", is_signed, summary->from);
    json_add_time(object, "until", is_signed, summary->until);
    json_add_boolean(object, "ends_soon", certificate_ends_soon(summary, time(NULL)));
    if (summary->key_id[0])
        json_add_string(object, "key", summary->key_id);
    return object;
}

static void add_row(struct table *table, const char *path,
                    const struct certificate_summary *summary) {
    const struct subject *identity = &summary->identity;
    struct certificate_text until = certificate_time(summary->until);

    table_add(table, text_cell(path ? path : ""));
    table_add_format(table, "%s%s", kind_word(identity->kind), summary->issuer ? "" : " (request)");
    table_add(table, text_cell(identity->name));
    table_add_format(table, "%.10s", summary->issuer ? until.text : "-");
    table_add(table, text_cell(summary->issuer ? summary->issuer : ""));
    table_add(table, text_cell(identity->addresses));
}

void certificate_list_begin(struct certificate_list *list, const struct output *output,
                            FILE *warnings) {
    static const char *const headers[] = {"FILE",   "KIND",      "NAME", "UNTIL",
                                          "ISSUER", "ADDRESSES", NULL};
    static const char *const on_terminal[] = {"FILE",   "KIND",      "NAME", "UNTIL",
                                              "ISSUER", "ADDRESSES", "KEY",  NULL};

    *list = (struct certificate_list){.output = output, .warnings = warnings};
    if (output->json)
        list->shown = json_object_new_array();
    else
        list->table = table_new(output->terminal ? on_terminal : headers);
}

void certificate_list_add(struct certificate_list *list, const char *path,
                          const struct certificate_summary *summary) {
    int64_t now = time(NULL);

    list->count++;
    if (list->table)
        add_row(list->table, path, summary);
    else
        json_object_array_add(list->shown, json_certificate(path, summary));
    if (list->table && list->output->terminal)
        table_add(list->table, text_cell(summary->key_id));
    if (certificate_ends_soon(summary, now)) {
        _cleanup_free_ char *name = text_cell(summary->identity.name);

        fprintf(list->warnings, "raftkvctl: The certificate of %s %s %s.\n", name,
                summary->until <= now ? "expired at" : "expires at",
                certificate_time(summary->until).text);
    }
}

void certificate_list_end(struct certificate_list *list) {
    if (list->table) {
        if (list->count > 0)
            table_print(list->table, list->output->file, list->output->color);
    } else {
        struct json_object *object = json_object_new_object();

        json_object_object_add(object, "certificates", list->shown);
        json_print(list->output, object);
    }
    list->table = table_free(list->table);
}

void certificate_show(const struct output *output, const char *path, X509 *certificate) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary;
    struct certificate_list list;

    certificate_summarize(certificate, &summary);
    certificate_list_begin(&list, output, stderr);
    certificate_list_add(&list, path, &summary);
    certificate_list_end(&list);
}
