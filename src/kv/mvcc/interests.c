#include "kv/mvcc/interests.h"

#include <sys/param.h>

#include "kv/core/range.h"

constexpr uint64_t NOT_WANTED = UINT64_MAX; /* a value of from_revision */

static int compare_first_keys(const void *a, const void *b) {
    return bytes_compare(((const struct kv_interest *)a)->first,
                         ((const struct kv_interest *)b)->first);
}

/* Divides the key space into pieces, with a cut at each start and end of an interest. Returns the
 * number of pieces. */
static size_t divide(const struct kv_interest *interests, size_t count,
                     struct kv_interest *pieces) {
    size_t bounds = 0, distinct = 0;

    for (size_t i = 0; i < count; i++) {
        pieces[bounds++].first = interests[i].first;
        if (interests[i].end.size > 0)
            pieces[bounds++].first = interests[i].end;
    }
    qsort(pieces, bounds, sizeof *pieces, compare_first_keys);
    for (size_t i = 0; i < bounds; i++) {
        struct bytes first = pieces[i].first;

        if (distinct > 0 && bytes_compare(first, pieces[distinct - 1].first) == 0)
            continue;
        if (distinct > 0)
            pieces[distinct - 1].end = first;
        pieces[distinct++] = (struct kv_interest){.first = first, .from_revision = NOT_WANTED};
    }
    return distinct;
}

/* Drops the pieces that are not wanted, and joins equal neighbors. Returns how many are left. */
static size_t simplify(struct kv_interest *pieces, size_t count) {
    struct kv_interest *neighbor = NULL;
    size_t left = 0;

    for (size_t i = 0; i < count; i++) {
        if (pieces[i].from_revision == NOT_WANTED) {
            neighbor = NULL;
        } else if (neighbor && neighbor->parts == pieces[i].parts &&
                   neighbor->from_revision == pieces[i].from_revision) {
            neighbor->end = pieces[i].end;
        } else {
            neighbor = &pieces[left++];
            *neighbor = pieces[i];
        }
    }
    return left;
}

struct kv_interests kv_interests_combine(const struct kv_interest *interests, size_t count,
                                         struct arena *memory) {
    struct kv_interest *pieces;
    struct kv_interests all;

    if (count == 0)
        return (struct kv_interests){0};
    pieces = arena_take(memory, 2 * count * sizeof *pieces);
    all = (struct kv_interests){pieces, divide(interests, count, pieces)};
    for (const struct kv_interest *each = interests; each < interests + count; each++) {
        size_t end = each->end.size > 0 ? kv_interests_find(all, each->end) : all.count;

        for (size_t i = kv_interests_find(all, each->first); i < end; i++) {
            pieces[i].parts |= each->parts;
            pieces[i].from_revision = MIN(pieces[i].from_revision, each->from_revision);
        }
    }
    return (struct kv_interests){pieces, simplify(pieces, all.count)};
}

size_t kv_interests_find(struct kv_interests interests, struct bytes key) {
    size_t low = 0, high = interests.count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (key_is_below(key, interests.items[middle].end))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

bool kv_interests_include(struct kv_interests interests, const struct kv_interest *wanted,
                          size_t *budget) {
    struct bytes key = wanted->first;

    for (size_t i = kv_interests_find(interests, key); i < interests.count && *budget > 0; i++) {
        const struct kv_interest *interest = &interests.items[i];

        --*budget;
        if (bytes_compare(key, interest->first) < 0 || (wanted->parts & ~interest->parts) ||
            wanted->from_revision < interest->from_revision)
            return false;
        key = interest->end;
        if (key.size == 0 || !key_is_below(key, wanted->end))
            return true;
    }
    return false;
}
