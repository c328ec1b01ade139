#include "offline/export/buckets.h"

#include <endian.h>

int bucket_add_number(struct bolt_writer *writer, const char *key, uint64_t number,
                      struct failure *failure) {
    number = htobe64(number);
    return bolt_writer_add(writer, text_bytes(key),
                           (struct bytes){(const uint8_t *)&number, sizeof number}, failure);
}

int bucket_write_collected(struct bolt_writer *writer, const char *name, struct sorter *sorter,
                           struct failure *failure) {
    struct bytes key, value;
    int r = 0;

    while (r == 0)
        r = sorter_next(sorter, &key, &value, failure)
                ?: bolt_writer_add(writer, key, value, failure);
    return r == ERROR_NOT_FOUND ? bolt_writer_end_bucket(writer, name, failure) : r;
}

int export_refuse_record(const char *kind, struct failure *failure) {
    return failure_set(failure, ERROR_INVALID_ARGUMENT,
                       "The backup is damaged: the record of a %s is invalid, or exceeds a limit.",
                       kind);
}
