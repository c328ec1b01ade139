/* From a backup to a data directory. */
#include "offline/sole_voter.h"

#include <sys/stat.h>

#include "backup/format/backup_read.h"

/* The backup is read twice: to check it, and to take it. */
struct reading {
    offline_progress progress;
    void *data;
    uint64_t size;   /* of the backup */
    uint64_t before; /* bytes of it that the first reading has read, in the second one */
};

static void tell(void *data, uint64_t bytes) {
    const struct reading *reading = data;

    if (reading->progress)
        reading->progress(reading->data, reading->before + bytes, 2 * reading->size);
}

static struct reading reading_begin(int backup, offline_progress progress, void *data) {
    struct stat found;
    bool known = fstat(backup, &found) == 0 && found.st_size > 0;

    return (struct reading){
        .progress = known ? progress : NULL,
        .data = data,
        .size = known ? (uint64_t)found.st_size : 0,
    };
}

static int note_users(void *options, const struct snapshot_chunk *chunk, struct failure *failure) {
    (void)failure;
    offline_note_user_ids(options, chunk);
    return 0;
}

/* Every byte of it, before anything is written. */
static int check_backup(int backup, struct reading *reading, struct revision_options *options,
                        struct failure *failure) {
    const struct backup_visitor visitor = {.decoded = note_users, .data = options};
    struct backup_summary summary;
    int r = offline_rewind_backup(backup, failure);

    if (r == 0)
        r = backup_read(backup, &visitor, tell, reading, &summary, failure);
    if (r != 0)
        return r;
    reading->before = reading->size;
    backup_summary_deinit(&summary);
    return 0;
}

static int fill(int backup, struct reading *reading, struct directory *directory,
                const struct identity *identity, const struct revision_options *options,
                struct kv_securing *securing, struct restored *ret, struct failure *failure) {
    struct revision_choice start;
    struct backup_summary summary;
    int r = offline_rewind_backup(backup, failure);

    if (r == 0)
        r = backup_restore(backup, directory->state_path, tell, reading, &summary, failure);
    if (r != 0)
        return r;
    start = revision_choose(options, summary.header.snapshot.index, summary.header.taken);
    r = offline_make_sole_voter(directory, identity, start.revision,
                                summary.header.snapshot.term + 1, securing, failure);
    if (r == 0)
        r = directory_finish(directory);
    if (r < 0)
        r = offline_unwritten(directory->path, r, failure);
    if (r == 0)
        *ret = (struct restored){summary, start};
    else
        backup_summary_deinit(&summary);
    return r;
}

int offline_restore(int backup, const char *path, const struct identity *identity,
                    const struct revision_options *options, struct kv_securing *securing,
                    offline_progress progress, void *data, struct restored *ret,
                    struct failure *failure) {
    struct reading reading = reading_begin(backup, progress, data);
    struct revision_options start = *options;
    struct directory directory;
    int r = directory_check_restorable(path, failure);

    if (r == 0)
        r = check_backup(backup, &reading, &start, failure);
    if (r == 0)
        r = directory_begin_restore(&directory, path, identity->name, identity->member_id,
                                    identity->cluster_id, failure);
    if (r != 0)
        return r;
    directory.replaces = identity->replaces;
    r = fill(backup, &reading, &directory, identity, &start, securing, ret, failure);
    if (r != 0)
        (void)directory_undo_restore(&directory);
    directory_deinit(&directory);
    return r;
}
