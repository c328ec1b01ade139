#include "proto/dbus/irregular.h"

#include <errno.h>
#include <string.h>

#include "base/memory.h"
#include "proto/dbus/fields.h"
#include "proto/dbus/text.h"

#define HISTOGRAM_TYPE "(ttttttt)"

enum { STATISTICS_MAX = 4096 }; /* more statistics than any node reports */

/* ---- text ---- */

int append_text_value(sd_bus_message *reply, const struct mapped_method *method,
                      const Raftkv__V1__Response *response, struct failure *failure) {
    const Raftkv__V1__KeyValue *item = response->get->item;
    int r;

    if (!item)
        return -EBADMSG;
    if (!text_valid(item->value.data, item->value.len))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The value is not text (UTF-8 without NUL and without noncharacters): "
                           "use %sBytes.",
                           method->flag ? "GetStale" : "Get");
    r = text_append(reply, &item->value);
    return r < 0 ? r : mapping_append_field(reply, &response->get->base, method->results[1]);
}

/* Reports that a key or value of the list is not text. The failure names the affected key and, if
 * possible, the key from which the caller can continue. */
static int list_is_not_text(const Raftkv__V1__ListResponse *list, size_t item, const char *what,
                            const struct mapped_method *method, struct failure *failure) {
    bool is_last = item + 1 >= list->n_items;
    const ProtobufCBinaryData *next = is_last ? &list->next : &list->items[item + 1]->key;
    const ProtobufCBinaryData *key = item < list->n_items ? &list->items[item]->key : &list->next;
    _cleanup_free_ char *name = text_quote(key->data, key->len);
    _cleanup_free_ char *next_name = text_quote(next->data, next->len);
    bool has_next = next != key && next->len > 0 && text_valid(next->data, next->len);

    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%s is not text (UTF-8 without NUL and without noncharacters), at the key "
                       "%s: use %sBytes.%s%s%s",
                       what, name, method->name, has_next ? " The next key to list from is " : "",
                       has_next ? next_name : "", has_next ? "." : "");
}

static int append_text_item(sd_bus_message *reply, const Raftkv__V1__KeyValue *item) {
    int r = sd_bus_message_open_container(reply, SD_BUS_TYPE_STRUCT, "ss");

    if (r < 0)
        return r;
    r = text_append(reply, &item->key);
    if (r < 0)
        return r;
    r = text_append(reply, &item->value);
    return r < 0 ? r : sd_bus_message_close_container(reply);
}

static int append_text_items(sd_bus_message *reply, const Raftkv__V1__ListResponse *list,
                             const struct mapped_method *method, struct failure *failure) {
    int r = sd_bus_message_open_container(reply, SD_BUS_TYPE_ARRAY, "(ss)");

    for (size_t i = 0; r >= 0 && i < list->n_items; i++) {
        const Raftkv__V1__KeyValue *item = list->items[i];

        if (!text_valid(item->key.data, item->key.len))
            return list_is_not_text(list, i, "A key", method, failure);
        if (!text_valid(item->value.data, item->value.len))
            return list_is_not_text(list, i, "A value", method, failure);
        r = append_text_item(reply, item);
    }
    if (r >= 0)
        r = sd_bus_message_close_container(reply);
    return r < 0 ? r : 0;
}

int append_text_list(sd_bus_message *reply, const struct mapped_method *method,
                     const Raftkv__V1__Response *response, struct failure *failure) {
    const Raftkv__V1__ListResponse *list = response->list;
    int r = append_text_items(reply, list, method, failure);

    if (r != 0)
        return r;
    if (!text_valid(list->next.data, list->next.len))
        return list_is_not_text(list, list->n_items, "The key to continue from", method, failure);
    r = text_append(reply, &list->next);
    return r < 0 ? r : mapping_append_field(reply, &list->base, "revision");
}

/* ---- status and statistics ---- */

static int append_statistic(sd_bus_message *reply, const Raftkv__V1__Statistic *statistic) {
    const Raftkv__V1__Histogram *histogram = statistic->histogram;

    if (statistic->value_case != RAFTKV__V1__STATISTIC__VALUE_HISTOGRAM)
        return sd_bus_message_append(reply, "{sv}", statistic->name, "t", statistic->number);
    return sd_bus_message_append(reply, "{sv}", statistic->name, HISTOGRAM_TYPE, histogram->count,
                                 histogram->mean, histogram->maximum, histogram->p50,
                                 histogram->p90, histogram->p99, histogram->p999);
}

int append_statistics(sd_bus_message *reply, const struct mapped_method *,
                      const Raftkv__V1__Response *response, struct failure *) {
    int r = sd_bus_message_open_container(reply, SD_BUS_TYPE_ARRAY, "{sv}");

    for (size_t i = 0; r >= 0 && i < response->stats->n_statistics; i++)
        r = append_statistic(reply, response->stats->statistics[i]);
    if (r >= 0)
        r = sd_bus_message_close_container(reply);
    return r < 0 ? r : 0;
}

static int read_statistic(sd_bus_message *reply, Raftkv__V1__Statistic *statistic) {
    Raftkv__V1__Histogram *histogram;
    const char *name, *type;
    int r = sd_bus_message_read(reply, "s", &name);

    if (r >= 0)
        r = sd_bus_message_peek_type(reply, NULL, &type);
    if (r < 0)
        return r;
    statistic->name = xstrdup(name);
    if (strcmp(type, "t") == 0) {
        statistic->value_case = RAFTKV__V1__STATISTIC__VALUE_NUMBER;
        return sd_bus_message_read(reply, "v", "t", &statistic->number);
    }
    statistic->value_case = RAFTKV__V1__STATISTIC__VALUE_HISTOGRAM;
    statistic->histogram = histogram = (void *)message_new(&raftkv__v1__histogram__descriptor);
    return sd_bus_message_read(reply, "v", HISTOGRAM_TYPE, &histogram->count, &histogram->mean,
                               &histogram->maximum, &histogram->p50, &histogram->p90,
                               &histogram->p99, &histogram->p999);
}

int read_statistics(sd_bus_message *reply, Raftkv__V1__Response *response) {
    Raftkv__V1__StatsResponse *body = response->stats;
    int r = sd_bus_message_enter_container(reply, SD_BUS_TYPE_ARRAY, "{sv}");

    body->statistics = xcalloc(STATISTICS_MAX, sizeof(void *));
    while (r >= 0 &&
           (r = sd_bus_message_enter_container(reply, SD_BUS_TYPE_DICT_ENTRY, "sv")) > 0) {
        if (body->n_statistics == STATISTICS_MAX)
            return -EMSGSIZE;
        body->statistics[body->n_statistics] =
            (void *)message_new(&raftkv__v1__statistic__descriptor);
        r = read_statistic(reply, body->statistics[body->n_statistics++]);
        if (r >= 0)
            r = sd_bus_message_exit_container(reply);
    }
    return r < 0 ? r : sd_bus_message_exit_container(reply);
}
