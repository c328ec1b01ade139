#include "api/dbus/interfaces/kv_text.h"

#include <errno.h>

#include "base/memory.h"
#include "api/dbus/core/call.h"
#include "dbus_mapping/text.h"

int kv_write_text_value(sd_bus_message *reply, const Raftkv__V1__Response *response,
                        const char *instead, struct failure *failure) {
    const Raftkv__V1__KeyValue *item = response->get->item;
    int r;

    if (!item)
        return -EBADMSG;
    if (!text_valid(item->value.data, item->value.len))
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The value is not text (UTF-8 without NUL and without noncharacters): "
                           "use %s.",
                           instead);
    r = text_append(reply, &item->value);
    return r < 0 ? r : results_append(reply, "t", response->get->revision);
}

/* The first key of the next page, which serves as `from`. Nodes that do not tell it apart have it
 * as their continuation. */
static const ProtobufCBinaryData *next_page(const Raftkv__V1__ListResponse *list) {
    return list->next.len > 0 ? &list->next : &list->continuation;
}

/* The text list can't show this key or its value: says so, names the key, and where to go on. */
static int list_is_not_text(const Raftkv__V1__ListResponse *list, size_t item, const char *what,
                            const char *instead, struct failure *failure) {
    bool is_last = item + 1 >= list->n_items;
    const ProtobufCBinaryData *next = is_last ? next_page(list) : &list->items[item + 1]->key;
    const ProtobufCBinaryData *key =
        item < list->n_items ? &list->items[item]->key : next_page(list);
    _cleanup_free_ char *name = text_quote(key->data, key->len);
    _cleanup_free_ char *next_name = text_quote(next->data, next->len);
    bool has_next = next != key && next->len > 0 && text_valid(next->data, next->len);

    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "%s is not text (UTF-8 without NUL and without noncharacters), at the key "
                       "%s: use %s.%s%s%s",
                       what, name, instead, has_next ? " The next key to list from is " : "",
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
                             const char *instead, struct failure *failure) {
    int r = sd_bus_message_open_container(reply, SD_BUS_TYPE_ARRAY, "(ss)");

    for (size_t i = 0; r >= 0 && i < list->n_items; i++) {
        const Raftkv__V1__KeyValue *item = list->items[i];

        if (!text_valid(item->key.data, item->key.len))
            return list_is_not_text(list, i, "A key", instead, failure);
        if (!text_valid(item->value.data, item->value.len))
            return list_is_not_text(list, i, "A value", instead, failure);
        r = append_text_item(reply, item);
    }
    return r < 0 ? r : sd_bus_message_close_container(reply);
}

int kv_write_text_list(sd_bus_message *reply, const Raftkv__V1__Response *response,
                       const char *instead, struct failure *failure) {
    const Raftkv__V1__ListResponse *list = response->list;
    int r = append_text_items(reply, list, instead, failure);

    if (r != 0)
        return r;
    if (!text_valid(next_page(list)->data, next_page(list)->len))
        return list_is_not_text(list, list->n_items, "The key to continue from", instead, failure);
    r = text_append(reply, next_page(list));
    return r < 0 ? r : results_append(reply, "t", list->revision);
}
