/*
 * These messages and files carry a part of a member's lineage:
 *
 * - AppendEntries has the term of the previous entry, and up to 32 of the newest that the follower
 *   has not confirmed; usually one in all.
 * - RequestVote and InstallSnapshot have the newest 256 terms.
 * - A hello, a welcome and a refusal have the newest 48.
 * - The file "lineage", which outlasts compactions, has the newest 256 that are applied.
 */
#include "raft/lineage.h"

#include <endian.h>
#include <errno.h>
#include <sys/param.h>

#include "base/check.h"
#include "base/varint.h"

void lineage_deinit(struct lineage *lineage) {
    free(lineage->spans);
    *lineage = (struct lineage){0};
}

static struct term_span *last_span(const struct lineage *lineage) {
    return lineage->count > 0 ? &lineage->spans[lineage->count - 1] : NULL;
}

void lineage_add(struct lineage *lineage, struct term_span span) {
    if (lineage->count > 0 && last_span(lineage)->term == span.term) {
        last_span(lineage)->last = span.last;
        return;
    }
    if (lineage->count == lineage->capacity) {
        lineage->capacity = MAX(2 * lineage->capacity, 8);
        lineage->spans = xrealloc(lineage->spans, lineage->capacity * sizeof span);
    }
    lineage->spans[lineage->count++] = span;
}

void lineage_add_entry(struct lineage *lineage, uint64_t index, const struct log_entry *entry) {
    const struct term_span *last = last_span(lineage);
    bool follows = last ? last->last + 1 == index : index == 1;
    uint64_t id = 0;

    if (entry->type == ENTRY_BARRIER && entry->data && entry->size == sizeof id)
        memcpy(&id, entry->data, sizeof id);
    id = le64toh(id) ?: follows ? TERM_ID_NONE : TERM_ID_UNKNOWN;
    lineage_add(lineage, (struct term_span){entry->term, id, index, index});
}

void lineage_truncate(struct lineage *lineage, uint64_t index) {
    struct term_span *last;

    while ((last = last_span(lineage)) && last->first >= index)
        lineage->count--;
    if (last)
        last->last = MIN(last->last, index - 1);
    lineage->committed = MIN(lineage->committed, index - 1);
}

void lineage_trim(struct lineage *lineage, uint64_t index) {
    size_t excess = 0;

    while (excess + LINEAGE_TERMS_MAX < lineage->count &&
           lineage->spans[excess + LINEAGE_TERMS_MAX].last < index)
        excess++;
    if (excess == 0)
        return;
    lineage->count -= excess;
    memmove(lineage->spans, lineage->spans + excess, lineage->count * sizeof *lineage->spans);
}

/* ---- comparing ---- */

/* Takes the spans of one term in two logs. Returns whether they prove that the term begins
 * differently: with another term id, or at an earlier index in `other`. A leader from before
 * protocol 8 gives its term no random id, so two such leaders that begin the same term at the same
 * index look alike. A term without an id can still be distinguished from a term that has one,
 * unless the term's first entry was compacted before the upgrade. */
static bool begins_otherwise(const struct term_span *span, const struct term_span *other) {
    if (span->id == TERM_ID_UNKNOWN)
        return false;
    return other->first < span->first || (other->id != TERM_ID_UNKNOWN && other->id != span->id);
}

/* Updates *fork by checking the first index of each span of `a`. Terms never decrease within a log.
 * So the logs differ at that index if `b` has an earlier term there or at a later index. */
static void find_fork(const struct lineage *a, const struct lineage *b, struct lineage_fork *fork) {
    size_t earlier = b->count; /* the number of b's spans with an earlier term */

    for (size_t i = a->count; i > 0 && earlier > 0; i--) {
        const struct term_span *span = &a->spans[i - 1];

        for (; earlier > 0 && b->spans[earlier - 1].term >= span->term; earlier--) {
            const struct term_span *other = &b->spans[earlier - 1];

            if (other->term == span->term && begins_otherwise(span, other)) {
                fork->index = MIN(fork->index, MIN(span->first, other->first));
                fork->contradicts = true;
            }
        }
        if (earlier > 0 && b->spans[earlier - 1].last >= span->first)
            fork->index = MIN(fork->index, span->first);
    }
}

struct lineage_fork lineage_compare(const struct lineage *a, const struct lineage *b) {
    struct lineage_fork fork = {.index = UINT64_MAX};

    find_fork(a, b, &fork);
    find_fork(b, a, &fork);
    fork.contradicts |= fork.index <= MIN(a->committed, b->committed);
    return fork;
}

/* Returns the last index of the newest term that both lineages have. The logs are equal up to that
 * index. */
static uint64_t last_common_index(const struct lineage *a, const struct lineage *b) {
    for (size_t i = a->count, k = b->count; i > 0 && k > 0;) {
        if (a->spans[i - 1].term == b->spans[k - 1].term)
            return MIN(a->spans[i - 1].last, b->spans[k - 1].last);
        if (a->spans[i - 1].term > b->spans[k - 1].term)
            i--;
        else
            k--;
    }
    return 0;
}

/* `saved` may belong to a snapshot that was never installed because of a crash. `saved` is then
 * ahead of the log, and may differ from the log's uncommitted entries. */
void lineage_merge(struct lineage *lineage, const struct lineage *saved) {
    struct lineage_fork fork = lineage_compare(lineage, saved);
    struct lineage merged = {0};

    if (lineage->count == 0 || fork.contradicts || fork.index <= lineage->spans[0].first)
        return;
    for (size_t i = 0; i < saved->count; i++)
        lineage_add(&merged, saved->spans[i]);
    lineage_truncate(&merged, lineage->spans[0].first + 1);
    for (size_t i = 0; i < lineage->count; i++)
        lineage_add(&merged, lineage->spans[i]);
    merged.committed = last_common_index(lineage, saved);
    lineage_deinit(lineage);
    *lineage = merged;
}

/* ---- encoding: varints for the committed index, and for the four numbers of each span ---- */

static void put_number(struct buffer *to, uint64_t number) {
    uint8_t *end = varint_put(buffer_reserve(to, VARINT_SIZE_MAX), number);

    to->size = (size_t)(end - to->data);
}

static void put_span(struct buffer *to, const struct term_span *span, uint64_t last) {
    put_number(to, span->term);
    put_number(to, span->id);
    put_number(to, span->first);
    put_number(to, MIN(span->last, last));
}

void lineage_encode(const struct lineage *lineage, struct lineage_part part, struct buffer *to) {
    const struct term_span *spans = lineage->spans;
    size_t begin, end = lineage->count;

    check(part.terms <= LINEAGE_TERMS_MAX);
    while (end > 0 && spans[end - 1].first > part.last)
        end--;
    begin = end;
    while (begin > 0 && end - begin < part.terms && spans[begin - 1].last >= part.first)
        begin--;
    to->size = 0;
    put_number(to, MIN(lineage->committed, part.last));
    for (size_t i = begin; i > 0 && spans[i - 1].last >= part.also; i--)
        if (spans[i - 1].first <= part.also)
            put_span(to, &spans[i - 1], part.last);
    for (size_t i = begin; i < end; i++)
        put_span(to, &spans[i], part.last);
}

static bool take_spans(struct bytes rest, struct lineage *to) {
    struct term_span span, before = {0};

    for (; rest.size > 0; before = span) {
        if (!varint_take(&rest, &span.term) || !varint_take(&rest, &span.id) ||
            !varint_take(&rest, &span.first) || !varint_take(&rest, &span.last))
            return false;
        if (span.term <= before.term || span.first <= before.last || span.last < span.first ||
            span.last == UINT64_MAX || to->count > LINEAGE_TERMS_MAX)
            return false;
        lineage_add(to, span);
    }
    return to->committed <= before.last;
}

int lineage_decode(struct bytes bytes, struct lineage *to) {
    to->count = to->committed = 0;
    if (bytes.size == 0 || (varint_take(&bytes, &to->committed) && take_spans(bytes, to)))
        return 0;
    to->count = to->committed = 0;
    return -EBADMSG;
}
