/*
 * Merges runs. The newest runs are merged when they fill a tier, and all runs are merged when they
 * hold too much garbage. A merge proceeds in key order, in steps, and drops each input file that it
 * has passed. So it needs little space, survives a restart, and lets flushes and merges of newer
 * runs go first.
 *
 * Tiers (size-tiered compaction) rewrite less data than levels. Their usual drawback is that the
 * amount of garbage is unknown, but the state counts what each write replaces. A file whose range
 * of keys overlaps no other input file joins the new run without being copied.
 */
#include <sys/param.h>

#include "store/lsm/cursor.h"
#include "store/lsm/merge/merge.h"

enum {
    READ_FILES_MAX = 4,   /* one step reads at most this many files' worth of input */
    REUSED_FILES_MAX = 8, /* one step reuses at most this many files */
    FILES_WANTED = 128,   /* the target number of key files, until they reach full size */
    FILE_PAGES_MIN = 16,  /* each file has two pages of overhead */
};

/* Returns the weight of each output file. A merge needs extra disk space for a part of one file
 * from each run, so a small state gets small files. */
static uint64_t output_file_weight(const struct merge_step *step) {
    uint64_t share = step->layout->header.live_weight / FILES_WANTED;
    uint64_t least = MAX(step->sizes.file / 8, FILE_PAGES_MIN * step->sizes.page);

    return MIN(MAX(share, least), step->sizes.file);
}

/* How much one step writes. */
static uint64_t output_weight(const struct merge_step *step) {
    return MIN(MAX(step->scratch / 8, output_file_weight(step)), step->sizes.file);
}

static uint64_t run_weight(const struct sorted_run *run) {
    struct file_totals totals = {0};

    file_list_add_totals(&run->files, &totals);
    return totals.weight;
}

/* The output of the newest merge in progress, or NULL. */
static struct sorted_run *find_output(const struct layout *layout) {
    for (size_t i = layout->run_count; i-- > 0;)
        if (layout->runs[i].inputs > 0)
            return &layout->runs[i];
    return NULL;
}

/* Returns how many of the newest runs to start merging, or 0. */
static size_t choose_inputs(const struct merge_step *step) {
    const struct layout *layout = step->layout;
    const struct sorted_run *output = find_output(layout);
    size_t busy = output ? (size_t)(output - layout->runs) + 1 + output->inputs : 0, best = 0;
    uint64_t total = 0, garbage;

    for (size_t count = 1; count <= layout->run_count - busy; count++) {
        uint64_t weight = run_weight(&layout->runs[layout->run_count - count]);

        if (is_full_tier(count, weight, total))
            best = count;
        total += weight;
    }
    if (output || layout->run_count < 2)
        return best;
    garbage = total - layout->header.live_weight;
    return step->merges_all || step_wants_to_collect(step, garbage, total) ? layout->run_count
                                                                           : best;
}

static int next_file(struct merge_step *step, struct file_list *output) {
    int r = step_finish_file(step, output, output->count);

    if (r == 0)
        step_begin_file(step, FILE_KEYS);
    return r;
}

/* Moves an input file to the output without copying it. */
static int reuse_file(struct merge_step *step, struct lsm_cursor *cursor, struct file *file,
                      struct file_list *output) {
    _cleanup_(saved_key_deinit) struct saved_key next = {0};
    int r = next_file(step, output);

    if (r != 0)
        return r;
    file_list_append(output, file);
    saved_key_set_after(&next, &file->last.key);
    return lsm_cursor_seek(cursor, &next.key);
}

/* Copies one step's worth of rows, and leaves the cursor at the first row of the next step. Returns
 * ERROR_NOT_FOUND if the merge is complete. */
static int copy_rows(struct merge_step *step, struct lsm_cursor *cursor, struct file_list *output) {
    int r = lsm_cursor_seek(cursor, &cursor->low);
    uint64_t read_max = step->reader->bytes_read + READ_FILES_MAX * step->sizes.file;
    uint64_t file_weight = output_file_weight(step), written = 0, reused = 0;
    uint64_t files = output_weight(step) / file_weight;

    while (r == 0 && written < files * file_weight && reused < REUSED_FILES_MAX &&
           step->reader->bytes_read < read_max) {
        struct file *file = lsm_cursor_whole_file(cursor);

        if (file && file->weight >= file_weight / 4) {
            reused++;
            r = reuse_file(step, cursor, file, output);
            continue;
        }
        written += row_weight(&cursor->row);
        if (step->writer.file->weight >= file_weight)
            r = next_file(step, output);
        if (r == 0)
            r = step_add_current(step, &cursor->row);
        if (r == 0)
            r = lsm_cursor_next(cursor);
    }
    return r;
}

static void consume_inputs(struct sorted_run *output, const struct row_key *next) {
    for (struct sorted_run *run = output + 1; run <= output + output->inputs; run++) {
        saved_key_set(&run->start, next);
        for (size_t passed = file_list_search(&run->files, next); passed > 0; passed--)
            file_list_remove(&run->files, 0);
    }
}

static void complete(struct layout *layout, struct sorted_run *output) {
    size_t index = (size_t)(output - layout->runs);

    for (; output->inputs > 0; output->inputs--)
        layout_remove_run(layout, index + 1);
    if (output->files.count == 0)
        layout_remove_run(layout, index);
}

static int continue_merge(struct merge_step *step, struct sorted_run *output) {
    _cleanup_(lsm_cursor_deinit) struct lsm_cursor cursor = {
        .reader = step->reader, .high.space = SPACE_CHANGES, .reads_once = true};
    int r, copied;

    for (size_t i = output->inputs; i > 0; i--)
        lsm_cursor_add_run(&cursor, output + i);
    step_begin_file(step, FILE_KEYS);
    copied = copy_rows(step, &cursor, &output->files);
    r = copied < 0 ? copied : step_finish_file(step, &output->files, output->files.count);
    if (r != 0)
        return r;
    if (copied == ERROR_NOT_FOUND)
        complete(step->layout, output);
    else
        consume_inputs(output, &cursor.row.key);
    return 0;
}

static uint64_t largest_file_weight(const struct sorted_run *run) {
    uint64_t largest = 0;

    for (size_t i = 0; i < run->files.count; i++)
        largest = MAX(largest, run->files.items[i].file->weight);
    return largest;
}

/* Estimates the extra disk space for a merge. Until the merge ends, the consumed part of one file
 * of each input exists twice. */
static uint64_t scratch_for(const struct merge_step *step, size_t inputs) {
    const struct layout *layout = step->layout;
    uint64_t total = 0, held = output_weight(step);

    for (size_t i = layout->run_count - inputs; i < layout->run_count; i++) {
        total += run_weight(&layout->runs[i]);
        held += largest_file_weight(&layout->runs[i]) / 2;
    }
    return MIN(held, inputs == layout->run_count ? layout->header.live_weight : total);
}

int merge_keys(struct merge_step *step) {
    struct layout *layout = step->layout;
    size_t inputs = choose_inputs(step);
    struct sorted_run *output = find_output(layout);

    step->merges_all = false;
    /* If space is short, merge fewer runs first. That lowers the space that a merge of all runs
     * needs. */
    while (inputs > 1 && !step_has_scratch(step, scratch_for(step, inputs)))
        inputs--;
    if (inputs > 1) {
        output = layout_insert_run(layout, layout->run_count - inputs);
        output->inputs = inputs;
    } else if (!output ||
               !step_has_scratch(step, MIN(output_weight(step), layout->header.live_weight))) {
        return 0;
    }
    return continue_merge(step, output);
}
