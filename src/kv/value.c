/*
 * Finding a value in an entry of the log, where it stands: decoding the whole command would copy
 * it, and a watch has use for one value of many. The fields are those of proto/command.proto and
 * proto/raftkv.proto.
 */
#include "base/limits.h"
#include "base/varint.h"
#include "kv/kv.h"

enum {
    FIELD_OF_KEY = 1, /* in a put as in a PutCommand */
    FIELD_OF_VALUE = 2,
    VARINT = 0, /* the wire types */
    FIXED_64 = 1,
    BYTES = 2,
    FIXED_32 = 5,
};

/* Takes the next field off. False: there is none, or it makes no sense. Without bytes its content
 * is empty. */
static bool take_field(struct bytes *message, uint64_t *ret_field, struct bytes *ret_content) {
    uint64_t tag, size = 0;
    bool has_content;

    *ret_content = (struct bytes){0};
    if (!varint_take(message, &tag))
        return false;
    has_content = (tag & 7) == BYTES;
    if ((tag & 7) == VARINT)
        return *ret_field = tag >> 3, varint_take(message, &size);
    if ((tag & 7) == FIXED_64)
        size = 8;
    else if ((tag & 7) == FIXED_32)
        size = 4;
    else if (!has_content || !varint_take(message, &size))
        return false;
    if (size > message->size)
        return false;
    *ret_field = tag >> 3;
    if (has_content)
        *ret_content = (struct bytes){message->data, size};
    message->data += size;
    message->size -= size;
    return true;
}

/* The n-th field of this number, from 0; false when there are fewer. */
static bool find_field(struct bytes message, uint64_t wanted, size_t n, struct bytes *ret) {
    struct bytes content;
    uint64_t field;

    while (take_field(&message, &field, &content))
        if (field == wanted && n-- == 0) {
            *ret = content;
            return true;
        }
    return false;
}

/* An empty value is not written. */
static bool find_value(struct bytes put, struct bytes *ret) {
    if (!find_field(put, FIELD_OF_VALUE, 0, ret))
        *ret = (struct bytes){0};
    return true;
}

bool kv_find_value(struct bytes entry, uint32_t operation, struct bytes *ret) {
    bool otherwise = operation >= OPERATIONS_OF_TRANSACTION_MAX;
    struct bytes body, item, put;

    if (find_field(entry, RAFTKV__V1__COMMAND__BODY_PUT, 0, &body))
        return find_value(body, ret);
    return find_field(entry, RAFTKV__V1__COMMAND__BODY_TRANSACTION, 0, &body) &&
           find_field(body, otherwise ? 3 : 2, operation % OPERATIONS_OF_TRANSACTION_MAX, &item) &&
           find_field(item, RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT, 0, &put) &&
           find_value(put, ret);
}

/* Counts the puts of this key in one list of a transaction, and finds the last one's value. */
static unsigned find_puts(struct bytes transaction, uint64_t list, struct bytes key,
                          struct bytes *ret) {
    struct bytes item, put, name;
    unsigned found = 0;

    for (size_t i = 0; find_field(transaction, list, i, &item); i++)
        if (find_field(item, RAFTKV__V1__TRANSACTION_OPERATION__BODY_PUT, 0, &put) &&
            find_field(put, FIELD_OF_KEY, 0, &name) && bytes_compare(name, key) == 0) {
            find_value(put, ret);
            found++;
        }
    return found;
}

bool kv_find_value_of_key(struct bytes entry, struct bytes key, struct bytes *ret) {
    struct bytes body;

    if (find_field(entry, RAFTKV__V1__COMMAND__BODY_PUT, 0, &body))
        return find_value(body, ret);
    return find_field(entry, RAFTKV__V1__COMMAND__BODY_TRANSACTION, 0, &body) &&
           find_puts(body, 2, key, ret) + find_puts(body, 3, key, ret) == 1;
}
