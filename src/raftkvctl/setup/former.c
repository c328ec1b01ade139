#include "raftkvctl/setup/former.h"

#include <errno.h>
#include <fts.h>
#include <inttypes.h>
#include <sys/statvfs.h>

#include "base/cleanup.h"
#include "base/data_files.h"
#include "base/file.h"
#include "cluster/saved_endpoints.h"
#include "base/store_text.h"
#include "library/internal.h"
#include "raftkvctl/core/endpoints_file.h"
#include "raftkvctl/setup/credentials.h"
#include "raftkvctl/setup/program.h"
#include "raftkvctl/setup/removal.h"

enum {
    BLOCK_SIZE = 512,               /* of st_blocks */
    SPARE_BYTES = 64 * 1024 * 1024, /* must stay free after the copy, for the recovery */
};

/* A move or copy of files. Within a data directory, root works with the identity of the directory's
 * `owner`, because the node's user controls that directory and the links in it. */
struct transfer {
    struct task *task;
    struct stat owner;
    bool copies;
};

typedef int name_filter(const struct dirent *entry);

/* Runs `command` on the entries of the directory `from` that match `filter`. Their paths are
 * appended as arguments. */
static int run_on_entries(const struct transfer *transfer, const char *const *command,
                          const char *from, name_filter *filter) {
    struct dirent **entries = NULL;
    int count = scandir(from, &entries, filter, alphasort), r;
    _cleanup_free_ char **words = NULL;
    size_t first = 0;

    if (count < 0)
        return task_fail_errno(transfer->task, from);
    while (command[first])
        first++;
    words = xcalloc(first + (size_t)count + 1, sizeof *words);
    for (size_t i = 0; i < first; i++)
        words[i] = xstrdup(command[i]);
    for (int i = 0; i < count; i++) {
        words[first + (size_t)i] = xasprintf("%s/%s", from, entries[i]->d_name);
        free(entries[i]);
    }
    free(entries);
    r = count > 0 ? program_run(transfer->task, (const char *const *)words, &transfer->owner) : 0;
    for (char **word = words; *word; word++)
        free(*word);
    return r;
}

/* Whether a file can be renamed from one directory to the other. */
static bool share_mount(const char *a, const char *b) {
    struct statx first, second;

    if (statx(AT_FDCWD, a, 0, STATX_MNT_ID, &first) < 0 ||
        statx(AT_FDCWD, b, 0, STATX_MNT_ID, &second) < 0)
        return false;
    if ((first.stx_mask & STATX_MNT_ID) && first.stx_mnt_id != second.stx_mnt_id)
        return false;
    return first.stx_dev_major == second.stx_dev_major &&
           first.stx_dev_minor == second.stx_dev_minor;
}

/* Moves or copies the entries that match `filter`. A copy uses cp, which shares blocks where it
 * can. A move between file systems copies, syncs and then removes, because mv would remove a file
 * before its copy is synced. */
static int transfer_files(const struct transfer *transfer, const char *from, const char *to,
                          name_filter *filter) {
    const char *const create[] = {"mkdir", "-p", "-m", "700", to, NULL};
    const char *const copy[] = {"cp", "-af", "-t", to, NULL};
    const char *const move[] = {"mv", "-f", "-t", to, NULL};
    const char *const flush[] = {"sync", "-f", to, from, NULL};
    const char *const remove[] = {"rm", "-rf", NULL};
    bool renames;
    int r;

    if (!path_exists(from))
        return 0;
    r = program_run(transfer->task, create, &transfer->owner);
    if (r != 0)
        return r;
    renames = !transfer->copies && share_mount(from, to);
    r = run_on_entries(transfer, renames ? move : copy, from, filter)
            ?: program_run(transfer->task, flush, NULL);
    if (r != 0 || renames || transfer->copies)
        return r;
    return run_on_entries(transfer, remove, from, filter)
               ?: program_run(transfer->task, flush, NULL);
}

/* ---- data ---- */

static int is_in_store(const struct dirent *entry) {
    return !data_file_is_ignored(entry->d_name);
}

static int is_identity(const struct dirent *entry) {
    return strcmp(entry->d_name, DIRECTORY_IDENTITY) == 0;
}

static int is_moved(const struct dirent *entry) {
    const struct data_file *file = data_file_find(entry->d_name);

    return file && !file->head && !is_identity(entry) && strcmp(file->name, "lock") != 0 &&
           strcmp(file->name, "ballast") != 0 && strcmp(file->name, DATA_FILE_FORMER) != 0;
}

/* Sets *ret to the subdirectory of "former" that receives the node's data. For a member, the name
 * changes only when the node starts, so a repeated command continues in the same directory. A copy
 * gets a different name than a move, because the same data may be moved later. */
static int choose_place(struct new_node *node, bool copies, char **ret) {
    const struct data_identity *data = &node->data;
    int r = new_node_examine_data(node);

    if (r != 0)
        return r;
    *ret = xasprintf("%s/" DATA_FILE_FORMER "/" DATA_FORMER_PREFIX "%" PRIu64 "%s",
                     node->options.data_directory, data->cluster_id, data->member_id,
                     data->member_id != 0 ? data->incarnation : (uint64_t)time(NULL),
                     copies ? "-copy" : "");
    return 0;
}

/* Moves or copies the node's data to `place`. The stores' directories may be mount points or links,
 * so they stay in place, and only their contents are transferred. The identity file goes last,
 * because it shows which node the other files belong to. */
static int transfer_data(const struct transfer *transfer, const char *directory,
                         const char *place) {
    _cleanup_free_ char *ballast = xasprintf("%s/ballast", directory);
    int r;

    /* Delete the ballast file. It holds no data, and a full disk needs its space for the new
     * directories. */
    if (!transfer->copies && unlink(ballast) < 0 && errno != ENOENT)
        return task_fail_errno(transfer->task, ballast);
    r = transfer_files(transfer, directory, place, is_moved);
    for (const struct data_file *file = data_files; r == 0 && file->name; file++) {
        _cleanup_free_ char *from = xasprintf("%s/%s", directory, file->name);
        _cleanup_free_ char *to = xasprintf("%s/%s", place, file->name);

        if (file->head)
            r = transfer_files(transfer, from, to, is_in_store);
    }
    return r ?: transfer_files(transfer, directory, place, is_identity);
}

static int set_data_aside(struct new_node *node, bool copies) {
    struct transfer transfer = {node->task, .copies = copies};
    const char *directory = node->options.data_directory;
    _cleanup_free_ char *place = NULL;
    _cleanup_close_ int lock = -1;
    struct data_survey survey;
    int r;

    if (data_files_survey(directory, &survey) == 0 && !survey.has_data)
        return 0;
    if (stat(directory, &transfer.owner) < 0)
        return task_fail_errno(node->task, directory);
    r = lock_data(node->task, directory, false, &lock) ?: choose_place(node, copies, &place);
    if (r == 0)
        r = transfer_data(&transfer, directory, place);
    if (r == 0)
        task_report(node->task, "%s the old data to %s.", copies ? "Copied" : "Moved", place);
    return r;
}

int former_stop_node(struct new_node *node) {
    _cleanup_free_ char *unit = xasprintf("raftkv@%s.service", node->task->name);
    _cleanup_close_ int lock = -1;

    return remove_unit(node->task, unit)
               ?: lock_data(node->task, node->options.data_directory, false, &lock);
}

int former_move_data(struct new_node *node) {
    int r = former_stop_node(node) ?: set_data_aside(node, false);

    return r != 0 ? r : new_node_examine_data(node);
}

int former_copy_data(struct new_node *node) {
    return set_data_aside(node, true);
}

bool former_copy_fits(const struct new_node *node) {
    _cleanup_free_ char *directory = xstrdup(node->options.data_directory);
    FTS *tree = fts_open((char *[]){directory, NULL}, FTS_LOGICAL, NULL);
    uint64_t needed = SPARE_BYTES;
    struct statvfs disk;

    for (FTSENT *entry; tree && (entry = fts_read(tree));)
        if (entry->fts_level == 1 &&
            (!data_file_find(entry->fts_name) || strcmp(entry->fts_name, DATA_FILE_FORMER) == 0))
            fts_set(tree, entry, FTS_SKIP);
        else if (entry->fts_info == FTS_F)
            needed += (uint64_t)entry->fts_statp->st_blocks * BLOCK_SIZE;
    if (tree)
        fts_close(tree);
    return statvfs(directory, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize >= needed;
}

/* ---- keys and certificates ---- */

static int is_credential(const struct dirent *entry) {
    for (enum certificate_file file = 0; file <= FILE_ROTATION; file++) {
        _cleanup_free_ char *path = certificate_path("", file);

        if (strcmp(path + 1, entry->d_name) == 0)
            return true;
    }
    return false;
}

/* Copies the keys and certificates from `from` to `to`. The copy has a temporary name at first, so
 * that an interrupted copy is not mistaken for a complete one. */
static int copy_credentials(struct task *task, const char *from, const char *to) {
    _cleanup_free_ char *incomplete = xasprintf("%s.former-incomplete", from);
    int r =
        transfer_files(&(struct transfer){task, .copies = true}, from, incomplete, is_credential);

    if (r != 0)
        return r;
    if (rename(incomplete, to) < 0)
        return task_fail_errno(task, to);
    return program_run(task, (const char *[]){"sync", "-f", to, NULL}, NULL);
}

static int set_credentials_aside(struct task *task, const char *directory, bool copies,
                                 char **ret_place) {
    _cleanup_free_ char *absolute = realpath(directory, NULL), *place = NULL;
    int64_t now = time(NULL);
    bool has_any = false;
    int r;

    for (enum certificate_file file = 0; file <= FILE_ROTATION; file++)
        has_any |= certificate_file_refuse(directory, file, NULL) != 0;
    if (!absolute || !has_any)
        return 0;
    do {
        free(place);
        place = xasprintf("%s.former-%s", absolute, certificate_time(now++).text);
    } while (access(place, F_OK) == 0);
    r = copies ? copy_credentials(task, absolute, place)
               : transfer_files(&(struct transfer){.task = task}, absolute, place, is_credential);
    if (r == 0)
        *ret_place = TAKE(place);
    return r;
}

int former_move_credentials(struct task *task, const char *directory) {
    _cleanup_free_ char *place = NULL;
    int r = set_credentials_aside(task, directory, false, &place);

    if (place)
        task_report(task, "Moved the old keys and certificates to %s.", place);
    return r;
}

int former_copy_credentials(struct task *task, const char *directory, char **ret_place) {
    return set_credentials_aside(task, directory, true, ret_place);
}

/* ---- addresses ---- */

/* Whether to point the caller's client.conf at the new cluster. The file is left alone if it is for
 * a cluster that is unrelated to this node. */
static bool takes_caller_along(const struct new_node *node, const char *directory) {
    _cleanup_free_ char *endpoints = saved_endpoints_find(directory);
    struct task *task = node->task;

    if (credentials_are_leftover(task, directory))
        return true;
    return credentials_examine(task, directory) != OWN_FOREIGN &&
           (task->command != SETUP_JOIN ||
            endpoint_list_has(endpoints, node->options.client_address));
}

/* Replaces the endpoints in the caller's client.conf with `members`. A failure is only a warning,
 * because a full home directory must not block a restore. */
static void change_endpoints(struct task *task, const char *directory, const char *members) {
    _cleanup_free_ char *path = xasprintf("%s/" SAVED_ENDPOINTS_FILE, directory);
    _cleanup_free_ char *earlier = saved_endpoints_read(path);
    struct failure failure;
    bool changed;

    if (endpoints_file_change_cluster(path, members, &changed, &failure) != 0)
        warning("Your commands may reach the old cluster until you change Endpoints= in your "
                "client.conf: %s",
                failure.message);
    else if (changed)
        task_report(task, "Wrote the addresses of this cluster to %s, which had %s.", path,
                    earlier ?: "none");
}

int former_forget_members(const struct new_node *node, const char *own_directory,
                          const char *members) {
    int r = remove_saved_members(node->task, node->marker.directory);

    if (r != 0 || !own_directory)
        return r;
    if (takes_caller_along(node, own_directory))
        change_endpoints(node->task, own_directory, members);
    /* Delete the caller's saved list of members, even if it may be for another node of this
     * machine. The next command saves that list again. */
    return remove_saved_members(node->task, own_directory);
}

/* The record goes to the user's state directory if possible, because commands read that directory
 * whichever TLS files they use. */
void former_refuse_clusters(const struct new_node *node, const struct cluster_ids *replaced,
                            const char *own_directory) {
    const struct replaced_places places = {
        .fallback = own_directory, .authority = replaced_authority_in(node->marker.directory)};

    if (!replaced_files_save(&places, replaced))
        warning("Your commands may reach the old cluster if it returns, because its replacement "
                "cannot be recorded in your home directory.");
}

/* The cluster stays recorded as replaced, because the user may have taken the token from a member
 * of the old cluster by mistake. So this function only warns. */
void former_warn_if_refused(uint64_t cluster_id, const char *directory, const char *own_directory) {
    const struct replaced_places places = {own_directory,
                                           .authority = replaced_authority_in(directory)};
    _cleanup_free_ char *paths = replaced_files_find(&places, cluster_id);

    if (paths)
        warning(
            "Your commands will refuse this cluster, which a recovered or restored one claims to "
            "replace. If that is only a copy or a mistake, stop using it and delete %s.",
            paths);
}
