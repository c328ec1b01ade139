/* Myers, "An O(ND) Difference Algorithm and Its Variations", section 3. */
#include "raftkvctl/output/unified.h"

#include <sys/param.h>

#include "raftkvctl/output/text.h"

enum {
    CONTEXT = 3,
    /* Limits on the search for the shortest diff. If one is exceeded, all lines from the first to
     * the last difference count as replaced. */
    EDITS_MAX = 2000,
    COMPARISONS_MAX = 50 * 1000 * 1000,
};

struct lines {
    const uint8_t *data;
    uint32_t *starts; /* the offset of each line, and then that of the end */
    bool *changed;    /* for each line, whether it is added or removed */
    long count;
    bool marks_end; /* a missing final newline counts as a difference */
};

static bool ends_with_newline(struct bytes text) {
    return text.size > 0 && text.data[text.size - 1] == '\n';
}

static struct lines lines_of(struct bytes text, bool marks_end) {
    struct lines lines = {.data = text.data, .marks_end = marks_end};
    struct buffer starts = BUFFER_NULL;

    buffer_append(&starts, &(uint32_t){0}, sizeof(uint32_t));
    for (uint32_t end = 1; end <= text.size; end++)
        if (text.data[end - 1] == '\n' || end == text.size) {
            buffer_append(&starts, &end, sizeof end);
            lines.count++;
        }
    lines.starts = (void *)starts.data;
    lines.changed = xcalloc((size_t)lines.count + 1, sizeof *lines.changed);
    return lines;
}

static void lines_deinit(struct lines *lines) {
    free(lines->starts);
    free(lines->changed);
}

static struct bytes line_at(const struct lines *lines, long i, bool with_newline) {
    struct bytes line = {lines->data + lines->starts[i], lines->starts[i + 1] - lines->starts[i]};

    line.size -= !with_newline && ends_with_newline(line);
    return line;
}

static bool are_equal(const struct lines *a, long x, const struct lines *b, long y) {
    return bytes_compare(line_at(a, x, a->marks_end), line_at(b, y, b->marks_end)) == 0;
}

/* ---- the shortest edit script ---- */

/* The state of a search for the shortest diff. It compares `n` lines of `a` with `m` lines of `b`.
 * Both ranges start at the line `first`. */
struct search {
    struct lines *a, *b;
    long first, n, m;
    struct buffer reached; /* see furthest() */
};

/* Returns the slot that records how far a path with `d` edits gets on the diagonal k = x - y. The
 * distance is counted in lines of search->a. */
static int32_t *furthest(const struct search *search, long d, long k) {
    return (int32_t *)(void *)search->reached.data + d * (d + 1) / 2 + (k + d) / 2;
}

/* Whether the last edit of the path to furthest(search, d, k) adds a line. Otherwise it removes
 * one. */
static bool adds(const struct search *search, long d, long k) {
    return k == -d || (k != d && *furthest(search, d - 1, k - 1) < *furthest(search, d - 1, k + 1));
}

static long after_edit(const struct search *search, long d, long k) {
    if (d == 0)
        return 0;
    return adds(search, d, k) ? *furthest(search, d - 1, k + 1)
                              : *furthest(search, d - 1, k - 1) + 1;
}

/* Returns the number of edits, or -1 if the search takes too many edits or comparisons. */
static long count_edits(struct search *search) {
    long comparisons = 0;

    for (long d = 0; d <= EDITS_MAX; d++) {
        size_t size = (size_t)(d + 1) * sizeof(int32_t);

        buffer_reserve(&search->reached, size);
        search->reached.size += size;
        for (long k = -d; k <= d; k += 2) {
            long x = after_edit(search, d, k);

            for (; x < search->n && x - k < search->m &&
                   are_equal(search->a, search->first + x, search->b, search->first + x - k);
                 x++)
                comparisons++;
            *furthest(search, d, k) = (int32_t)x;
            if (x == search->n && x - k == search->m)
                return d;
            if (comparisons > COMPARISONS_MAX)
                return -1;
        }
    }
    return -1;
}

static void mark_changes(struct lines *a, struct lines *b) {
    struct search search = {.a = a, .b = b, .n = a->count, .m = b->count};
    long edits;

    for (; search.n > 0 && search.m > 0 && are_equal(a, search.first, b, search.first);
         search.first++)
        search.n--, search.m--;
    while (search.n > 0 && search.m > 0 &&
           are_equal(a, search.first + search.n - 1, b, search.first + search.m - 1))
        search.n--, search.m--;
    edits = search.n > 0 && search.m > 0 ? count_edits(&search) : -1;
    if (edits < 0) {
        memset(a->changed + search.first, true, (size_t)search.n);
        memset(b->changed + search.first, true, (size_t)search.m);
    }
    for (long d = edits, k = search.n - search.m; d > 0; d--) {
        long x = after_edit(&search, d, k);

        if (adds(&search, d, k))
            b->changed[search.first + x - k++ - 1] = true;
        else
            a->changed[search.first + x - 1] = true, k--;
    }
    buffer_deinit(&search.reached);
}

/* ---- hunks ---- */

static void print_line(const struct output *output, char sign, const struct lines *lines, long i) {
    struct bytes line = line_at(lines, i, false);
    bool colored = output->color && sign != ' ';

    if (colored)
        fputs(sign == '-' ? "\033[31m" : "\033[32m", output->file);
    fputc(sign, output->file);
    if (text_is_printable(line.data, line.size, true)) {
        fwrite(line.data, 1, line.size, output->file);
    } else {
        _cleanup_free_ char *escaped = text_escape(line.data, line.size);

        fputs(escaped, output->file);
    }
    fputs(colored ? "\033[0m\n" : "\n", output->file);
    if (lines->marks_end && !ends_with_newline(line_at(lines, i, true)))
        fputs("\\ No newline at end of value\n", output->file);
}

/* The next line of each text. */
struct position {
    long x, y;
};

static long skip_equal(const struct lines *a, const struct lines *b, struct position *at) {
    long start = at->x;

    while (at->x < a->count && !a->changed[at->x] && !b->changed[at->y])
        at->x++, at->y++;
    return at->x - start;
}

static bool is_end(const struct lines *a, const struct lines *b, struct position at) {
    return at.x == a->count && at.y == b->count;
}

static void print_range(FILE *file, char sign, long start, long count) {
    fprintf(file, " %c%ld", sign, start + (count > 0));
    if (count != 1)
        fprintf(file, ",%ld", count);
}

static void print_hunk(const struct output *output, const struct lines *a, const struct lines *b,
                       struct position at, struct position end) {
    fputs("@@", output->file);
    print_range(output->file, '-', at.x, end.x - at.x);
    print_range(output->file, '+', at.y, end.y - at.y);
    fputs(" @@\n", output->file);
    while (at.x < end.x || at.y < end.y) {
        if (a->changed[at.x])
            print_line(output, '-', a, at.x++);
        else if (b->changed[at.y])
            print_line(output, '+', b, at.y++);
        else
            print_line(output, ' ', a, at.x++), at.y++;
    }
}

void unified_print(const struct output *output, struct bytes before, struct bytes after) {
    bool marks_end =
        before.size > 0 && after.size > 0 && ends_with_newline(before) != ends_with_newline(after);
    _cleanup_(lines_deinit) struct lines a = lines_of(before, marks_end);
    _cleanup_(lines_deinit) struct lines b = lines_of(after, marks_end);
    struct position at = {0};
    long equal;

    mark_changes(&a, &b);
    equal = skip_equal(&a, &b, &at);
    while (!is_end(&a, &b, at)) {
        long context = MIN(equal, CONTEXT), omitted;
        struct position start = {at.x - context, at.y - context};

        do {
            while (a.changed[at.x])
                at.x++;
            while (b.changed[at.y])
                at.y++;
            equal = skip_equal(&a, &b, &at);
        } while (equal <= 2 * CONTEXT && !is_end(&a, &b, at));
        omitted = equal - MIN(equal, CONTEXT);
        print_hunk(output, &a, &b, start, (struct position){at.x - omitted, at.y - omitted});
    }
}

/* ---- merging ---- */

#define MARKER_YOURS "<<<<<<< yours\n"
#define MARKER_MIDDLE "=======\n"
#define MARKER_THEIRS ">>>>>>> theirs\n"

/* The changes from the base to another text, and the next line of that text. */
struct change {
    struct lines base, text;
    long at;
};

static void change_deinit(struct change *change) {
    lines_deinit(&change->base);
    lines_deinit(&change->text);
}

static struct change change_between(const struct buffer *base, const struct buffer *text) {
    struct change change = {lines_of(buffer_bytes(base), false),
                            lines_of(buffer_bytes(text), false), 0};

    mark_changes(&change.base, &change.text);
    return change;
}

static struct bytes lines_between(const struct lines *lines, long first, long end) {
    return (struct bytes){lines->data + lines->starts[first],
                          lines->starts[end] - lines->starts[first]};
}

/* Advances from this line of the base to the next one that both changes keep, or to the end.
 * Returns its number. */
static long skip_changed(struct change *a, struct change *b, long line) {
    for (;; line++) {
        while (a->text.changed[a->at])
            a->at++;
        while (b->text.changed[b->at])
            b->at++;
        if (!a->base.changed[line] && !b->base.changed[line])
            return line;
        a->at += !a->base.changed[line];
        b->at += !b->base.changed[line];
    }
}

static void merge_part(struct bytes base, struct bytes yours, struct bytes theirs,
                       struct buffer *ret) {
    if (bytes_compare(yours, base) == 0) {
        buffer_append(ret, theirs.data, theirs.size);
    } else if (bytes_compare(theirs, base) == 0 || bytes_compare(theirs, yours) == 0) {
        buffer_append(ret, yours.data, yours.size);
    } else {
        buffer_append_text(ret, MARKER_YOURS);
        buffer_append(ret, yours.data, yours.size);
        buffer_append_text(ret, MARKER_MIDDLE);
        buffer_append(ret, theirs.data, theirs.size);
        buffer_append_text(ret, MARKER_THEIRS);
    }
}

static struct buffer with_newline(struct bytes text) {
    struct buffer copy = BUFFER_NULL;

    buffer_set(&copy, text);
    buffer_append_text(&copy, "\n");
    return copy;
}

/* Each text gets one more newline, which the result loses again. A final newline is then an empty
 * last line, and is merged like any other. */
void unified_merge(struct bytes base, struct bytes yours, struct bytes theirs, struct buffer *ret) {
    _cleanup_(buffer_deinit) struct buffer of_base = with_newline(base);
    _cleanup_(buffer_deinit) struct buffer of_yours = with_newline(yours);
    _cleanup_(buffer_deinit) struct buffer of_theirs = with_newline(theirs);
    _cleanup_(change_deinit) struct change a = change_between(&of_base, &of_yours);
    _cleanup_(change_deinit) struct change b = change_between(&of_base, &of_theirs);
    const size_t start = ret->size;

    for (long line = 0;; line++, a.at++, b.at++) {
        const long first = line, first_of_a = a.at, first_of_b = b.at;
        struct bytes kept;

        line = skip_changed(&a, &b, line);
        merge_part(lines_between(&a.base, first, line), lines_between(&a.text, first_of_a, a.at),
                   lines_between(&b.text, first_of_b, b.at), ret);
        if (line == a.base.count)
            break;
        kept = line_at(&a.base, line, true);
        buffer_append(ret, kept.data, kept.size);
    }
    ret->size -= ret->size > start;
}

static bool is_marker(struct bytes line, const char *marker) {
    return line.size + 1 == strlen(marker) && memcmp(line.data, marker, line.size) == 0;
}

bool unified_has_markers(struct bytes text) {
    _cleanup_(lines_deinit) struct lines lines = lines_of(text, false);

    for (long i = 0; i < lines.count; i++) {
        struct bytes line = line_at(&lines, i, false);

        line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
        if (is_marker(line, MARKER_YOURS) || is_marker(line, MARKER_THEIRS))
            return true;
    }
    return false;
}
