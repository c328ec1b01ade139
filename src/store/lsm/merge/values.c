/*
 * Garbage collection of value files. Rows refer to a value by its id, not its place, so
 * neighbouring files can be rewritten as one without touching any key.
 *
 * The file with the largest share of garbage goes first. Neighbouring files are also combined, up
 * to 32 MiB each, if they are small or too many (see tolerated_files()). Any number is tolerated
 * while writes fill a table in less than a second, or the disk is nearly full. A large state that
 * is received or restored gets large value files at once, so that they need not be combined
 * afterwards.
 */
#include <sys/param.h>

#include "base/arena.h"
#include "store/lsm/lookup.h"
#include "store/lsm/merge/merge.h"
#include "store/lsm/value_file.h"

enum { READ_FILES_MAX = LONG_STEP_FILES, INPUTS_MAX = 32 }; /* limits of one step */
enum { FILES_TOLERATED = 192 };                             /* see combine() */
/* An index block of each of these fills about half of the default cache. */
enum { FILES_TOLERATED_UNDER_LOAD = 768 };

static uint64_t live_weight(const struct file_entry *entry) {
    return entry->file->weight - entry->dead;
}

static double dead_share(const struct file_entry *entry) {
    return (double)entry->dead / (double)entry->file->weight;
}

void drop_dead_values(struct merge_step *step) {
    struct file_list *values = &step->layout->values;

    for (size_t i = values->count; i-- > 0;)
        if (live_weight(&values->items[i]) == 0) {
            file_list_remove(values, i);
            step->changed = true;
        }
}

/* Returns ERROR_NOT_FOUND if no row refers to the value. */
static int find_owner(struct merge_step *step, const struct row *value) {
    _cleanup_(found_row_deinit) struct found_row found = {0};
    int r =
        lookup_current(step->reader, step->layout, &value->key, row_key_hash(&value->key), &found);

    if (r < 0 || (r == 0 && found.row.value_id == value->value_id))
        return r;
    r = lookup_old(step->reader, step->layout, value->key.bytes, value->record.modify_revision,
                   &found);
    return r == 0 && found.row.value_id != value->value_id ? ERROR_NOT_FOUND : r;
}

static int count_if_live(struct merge_step *step, const struct file_cursor *owners,
                         uint64_t *weight) {
    struct row value;
    int r = value_file_read_owner(owners, &value);

    if (r == 0)
        r = find_owner(step, &value);
    if (r == 0)
        *weight += value_weight(&value);
    return r < 0 ? r : 0;
}

static int recount(struct merge_step *step, struct file_entry *entry) {
    _cleanup_(file_cursor_deinit) struct file_cursor owners = {step->reader, entry->file,
                                                               .reads_once = true};
    int r = file_cursor_seek(&owners, &(struct row_key){.space = SPACE_OWNERS}, false);
    uint64_t live = 0;

    while (r == 0) {
        r = count_if_live(step, &owners, &live);
        if (r == 0)
            r = file_cursor_step(&owners, false);
    }
    if (r < 0)
        return r;
    entry->dead = entry->file->weight - live;
    entry->uncounted = false;
    step->changed = true;
    return 0;
}

/* The rows of the values that a step copies. */
struct live_values {
    struct buffer rows;
    struct arena keys;
    uint64_t weight;
};

static int note_if_live(struct merge_step *step, const struct file_entry *entry,
                        const struct file_cursor *owners, struct live_values *live) {
    struct row value;
    int r = value_file_read_owner(owners, &value);

    if (r != 0 || file_is_marked_dead(entry->file, value.value_id))
        return r;
    r = entry->dead > 0 ? find_owner(step, &value) : 0;
    if (r == ERROR_NOT_FOUND) {
        step_count_progress(step, value.record.value_size / READ_FILES_MAX);
        return 0;
    }
    if (r != 0)
        return r;
    value.key.bytes.data = memcpy(arena_take(&live->keys, value.key.bytes.size),
                                  value.key.bytes.data, value.key.bytes.size);
    buffer_append(&live->rows, &value, sizeof value);
    live->weight += value_weight(&value);
    return 0;
}

static int find_live_values(struct merge_step *step, const struct file_entry *entry,
                            struct live_values *live) {
    _cleanup_(file_cursor_deinit) struct file_cursor owners = {step->reader, entry->file,
                                                               .reads_once = true};
    uint64_t expected = live->weight + live_weight(entry);
    int r = file_cursor_seek(&owners, &(struct row_key){.space = SPACE_OWNERS}, false);

    while (r == 0) {
        r = note_if_live(step, entry, &owners, live);
        if (r == 0)
            r = file_cursor_step(&owners, false);
    }
    if (r < 0)
        return r;
    if (live->weight != expected)
        return pages_damaged(step->reader->pages, entry->file,
                             "its values in use differ from the manifest");
    return 0;
}

static int rewrite(struct merge_step *step, size_t first, size_t count) {
    struct file_list *values = &step->layout->values;
    struct live_values live = {0};
    int r = 0;

    for (size_t i = first; r == 0 && i < first + count; i++)
        r = find_live_values(step, &values->items[i], &live);
    if (r == 0)
        r = step_write_values(step, &live.rows, first + count);
    for (size_t i = 0; r == 0 && i < count; i++)
        file_list_remove(values, first);
    step->changed = true;
    buffer_deinit(&live.rows);
    arena_deinit(&live.keys);
    return r;
}

struct selection {
    size_t first, count;
    uint64_t live, total;
    double dead_share; /* the share of garbage in the first selected file */
};

/* Adds a neighbouring file to the selection if it has nearly as much garbage. A small file that is
 * not much larger than the selection is also added, so that files do not keep getting smaller. */
static bool extend(const struct merge_step *step, struct selection *selection, size_t index) {
    const struct file_entry *entry = &step->layout->values.items[index];
    uint64_t live = selection->live + live_weight(entry);
    uint64_t total = selection->total + entry->file->weight;
    bool small = entry->file->weight <= step->sizes.file / 8 && live <= 4 * selection->live;

    if (live > step->sizes.file || live > step->scratch / 2)
        return false; /* the merged file would be too large */
    if (total > READ_FILES_MAX * step->sizes.file || selection->count == INPUTS_MAX)
        return false; /* the merge would read too much */
    if (entry->file->damaged)
        return false;
    if (!small && dead_share(entry) < 0.9 * selection->dead_share)
        return false; /* rewriting this file would free too little space */
    selection->live = live;
    selection->total = total;
    selection->count++;
    return true;
}

static int collect(struct merge_step *step, const struct file_entry *best) {
    const struct file_list *values = &step->layout->values;
    struct selection selection;

    if (!step_has_scratch(step, live_weight(best)))
        return 0;
    selection = (struct selection){(size_t)(best - values->items), 1, live_weight(best),
                                   best->file->weight, dead_share(best)};
    for (size_t i = selection.first + 1; i < values->count && extend(step, &selection, i);)
        i++;
    while (selection.first > 0 && extend(step, &selection, selection.first - 1))
        selection.first--;
    return rewrite(step, selection.first, selection.count);
}

/* Combining files saves opening them, which reads a few pages each time. That matters only if the
 * file's values are not much larger than those pages. */
static bool is_worth_combining(const struct lsm_sizes *sizes, const struct file *file) {
    return !file->damaged && file->weight / file->rows < 4 * sizes->page;
}

/* Combines the longest sequence of neighbouring files that one step may read. Listing keys takes
 * values from all files in turn, and so needs each of them open, and a part of its index cached.
 *
 * A sequence that ends with the newest file can still grow. Combining it already would rewrite its
 * values after every flush. */
static int combine(struct merge_step *step) {
    const struct file_list *values = &step->layout->values;
    uint64_t most = MIN(READ_FILES_MAX * step->sizes.file, step->scratch / 2), weight = 0;
    struct selection best = {0};

    for (size_t first = 0, last = 0; last < values->count; last++) {
        const struct file *file = values->items[last].file;

        weight += file->weight;
        while (first <= last && (weight > most || last - first == INPUTS_MAX ||
                                 !is_worth_combining(&step->sizes, file))) {
            if (last - first > best.count)
                best = (struct selection){.first = first, .count = last - first};
            weight -= values->items[first++].file->weight;
        }
    }
    step->is_long = best.count > 1;
    return step->is_long ? rewrite(step, best.first, best.count) : 0;
}

/* Combining competes with clients for the disk. So under load it waits until reads would suffer,
 * and on a busy node the speed of writes matters more even then. */
static size_t tolerated_files(const struct merge_step *step) {
    if (step->mode == MERGE_STEADY)
        return MAX(MIN(step->open_files_max * 3 / 4, FILES_TOLERATED_UNDER_LOAD), FILES_TOLERATED);
    return step->mode == MERGE_QUIET ? FILES_TOLERATED : SIZE_MAX;
}

/* Files that hold mostly old versions are left to expire. During a backup, the replaced files stay
 * on the disk, so combining could double the state. A short read holds those of one step. */
static bool wants_fewer_files(const struct merge_step *step, uint64_t weight) {
    const struct layout *layout = step->layout;

    return layout->values.count > tolerated_files(step) && layout->header.live_bytes > weight / 4 &&
           step->held_by_views < 2 * READ_FILES_MAX * step->sizes.file;
}

size_t lasting_value_file_size(const struct layout *layout, const struct lsm_sizes *sizes) {
    const struct file_list *values = &layout->values;

    if (values->count < FILES_TOLERATED / 4 ||
        !is_worth_combining(sizes, values->items[values->count - 1].file))
        return sizes->file;
    return READ_FILES_MAX * sizes->file;
}

int merge_values(struct merge_step *step) {
    const struct file_list *values = &step->layout->values;
    const struct file_entry *best = NULL;
    uint64_t dead = 0, weight = 0;
    size_t small;

    /* Collect nothing while a history file is damaged. Until that file expires, it is unknown which
     * values are in use. */
    if (file_list_count_damaged(&step->layout->history) > 0)
        return 0;
    for (size_t i = 0; i < values->count; i++) {
        struct file_entry *entry = &values->items[i];

        if (entry->file->damaged)
            continue;
        if (entry->uncounted)
            return recount(step, entry);
        dead += entry->dead;
        weight += entry->file->weight;
        if (!best || dead_share(entry) > dead_share(best))
            best = entry;
    }
    if (best && step_wants_to_collect(step, dead, weight))
        return collect(step, best);
    small = step_count_small_files(step, values);
    if (small > 0)
        return rewrite(step, values->count - small, small);
    return wants_fewer_files(step, weight) ? combine(step) : 0;
}
