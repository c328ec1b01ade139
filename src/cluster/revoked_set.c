#include "cluster/revoked_set.h"

#include <string.h>
#include <sys/param.h>

static int compare(const void *a, const void *b) {
    return memcmp(((const struct revoked_entry *)a)->serial,
                  ((const struct revoked_entry *)b)->serial, CERTIFICATE_SERIAL_SIZE);
}

void revoked_set_add(struct buffer *set, const uint8_t serial[static CERTIFICATE_SERIAL_SIZE],
                     uint64_t date) {
    struct revoked_entry entry = {.date = date};

    memcpy(entry.serial, serial, sizeof entry.serial);
    buffer_append(set, &entry, sizeof entry);
}

void revoked_set_sort(struct buffer *set) {
    struct revoked_entry *entries = (void *)set->data;
    size_t count = revoked_set_count(set), last = 0;

    if (count == 0)
        return;
    /* Most sets are sorted already, and the event loop handles long ones. */
    while (last + 1 < count && compare(&entries[last], &entries[last + 1]) < 0)
        last++;
    if (last + 1 == count)
        return;
    last = 0;
    qsort(entries, count, sizeof *entries, compare);
    for (size_t i = 1; i < count; i++)
        if (compare(&entries[last], &entries[i]) == 0)
            entries[last].date = MAX(entries[last].date, entries[i].date);
        else
            entries[++last] = entries[i];
    set->size = (last + 1) * sizeof *entries;
}

uint64_t revoked_set_date(const struct buffer *set,
                          const uint8_t serial[static CERTIFICATE_SERIAL_SIZE]) {
    const struct revoked_entry *found;
    struct revoked_entry wanted;

    if (set->size == 0)
        return 0;
    memcpy(wanted.serial, serial, sizeof wanted.serial);
    found = bsearch(&wanted, set->data, revoked_set_count(set), sizeof wanted, compare);
    return found ? found->date : 0;
}

bool revoked_set_covers(const struct buffer *set, const struct buffer *other) {
    for (size_t i = 0; i < revoked_set_count(other); i++) {
        const struct revoked_entry *entry = revoked_set_at(other, i);

        if (entry->date > revoked_set_date(set, entry->serial))
            return false;
    }
    return true;
}

static int compare_latest_first(const void *first, const void *second) {
    const struct revoked_entry *a = first, *b = second;

    return a->date != b->date ? (a->date < b->date ? 1 : -1) : compare(a, b);
}

bool revoked_set_shorten(struct buffer *set, size_t limit, uint64_t date) {
    size_t count = revoked_set_count(set);

    if (count <= limit)
        return true;
    qsort(set->data, count, sizeof(struct revoked_entry), compare_latest_first);
    while (count > limit && revoked_set_at(set, count - 1)->date < date)
        count--;
    set->size = count * sizeof(struct revoked_entry);
    revoked_set_sort(set);
    return count <= limit;
}
