/* snapshot restore: writes the initial state from which the node later forms a new cluster. */
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <unistd.h>

#include "backup/origin.h"
#include "base/clock.h"
#include "base/environment.h"
#include "etcd_command/data_directory.h"
#include "etcd_command/snapshot.h"
#include "offline/offline.h"
#include "store/fs/owner.h"

/* Returns $TMPDIR, or else the data directory or its closest existing parent (malloc'd). A
 * container may have no other place to write to. */
static char *choose_temporary_directory(const char *data_directory) {
    const char *variable = environment_value("TMPDIR");
    char *path = xstrdup(variable ?: data_directory);

    while (!variable && access(path, F_OK) < 0) {
        _cleanup_free_ char *child = path;

        path = xstrdup(dirname(child));
    }
    return path;
}

static void report(const struct restored *restored, const struct translation *translation,
                   const struct backup_source *source) {
    printf("Restored %" PRIu64 " keys of revision %" PRIu64 " to %s.\n", restored->backup.records,
           restored->backup.header.snapshot.index, translation->values[KEY_DATA_DIRECTORY]);
    if (strchr(translation->values[KEY_INITIAL_CLUSTER], ' '))
        puts("Restore the same file on the other members. Stop all old members before you start "
             "the first new one.");
    data_directory_warn_of_overlap(&restored->start, &source->context);
}

static int write_directory(const struct backup_source *source,
                           const struct translation *translation,
                           const struct restore_request *request, struct failure *failure) {
    const char *directory = translation->values[KEY_DATA_DIRECTORY];
    const struct initial_members initial = {
        .name = translation->values[KEY_NAME],
        .members = translation->values[KEY_INITIAL_CLUSTER],
        .token = translation->values[KEY_INITIAL_CLUSTER_TOKEN] ?: "",
        .revision_step = request->bump,
        .continues = request->continues_revisions,
    };
    _cleanup_free_ char *origin = origin_describe(origin_of_source(source));
    struct restored restored;
    int r;

    fprintf(stderr, "%s\n", origin);
    r = data_directory_create(translation, failure) ?: owner_become(directory, failure);
    if (r == 0)
        r = offline_restore_initial(source->keys.fd, directory, &initial, clock_us(CLOCK_REALTIME),
                                    &restored, failure);
    if (r != 0)
        return r;
    report(&restored, translation, source);
    backup_source_warn_if_stale(source, &restored.backup.header);
    backup_summary_deinit(&restored.backup);
    return 0;
}

int snapshot_restore(const struct restore_request *request, const struct backup_context *context,
                     struct failure *failure) {
    _cleanup_(translation_deinit) struct translation translation = {0};
    _cleanup_(backup_source_close) struct backup_source source = {0};
    _cleanup_free_ char *temporary = NULL;
    struct backup_source_options options = {
        .context = *context,
        .etcd_digest = request->skip_hash_check ? DIGEST_IGNORED : DIGEST_REQUIRED,
    };
    struct settings *settings = request->settings;
    _cleanup_free_ char *directory = translate_data_directory(settings);
    int r =
        data_directory_check(settings, failure) ?: directory_check_restorable(directory, failure);

    /* Mark the restore as unfinished, so that the node cannot start empty if a later step fails. */
    if (r == 0)
        r = data_directory_mark_restore(settings, failure);
    if (r == 0)
        r = translate_member(settings, NULL, &translation, failure);
    if (r != 0)
        return r;
    for (size_t i = 0; i < settings->notes_count; i++)
        backup_warn(context, "%s", settings->notes[i].text);
    temporary = choose_temporary_directory(directory);
    options.context.temporary = temporary;
    r = backup_source_open(&source, request->file, &options, failure);
    if (r == 0)
        r = write_directory(&source, &translation, request, failure);
    if (r == 0)
        data_directory_unmark_restore(settings);
    return r;
}
