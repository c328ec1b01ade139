/* Distinguishes damage from other reasons why a data directory cannot be used. A start reports only
 * the first fault that it meets, so all parts are checked here. */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/data_files.h"
#include "base/memory.h"
#include "store/fs/directory_internal.h"
#include "store/fs/files.h"
#include "store/log/log_files.h"
#include "store/repair/repair.h"
#include "store/state/current.h"

bool repair_lacks_log(const char *path) {
    _cleanup_(directory_deinit) struct directory directory = directory_at(path);

    return store_is_missing(directory.log_path, "floor") &&
           directory_read_identity(&directory, NULL, NULL) == 0 && directory.cluster_id != 0;
}

/* Returns 1 if the entry `name`, or anything below it, has wrong permissions, is on a read-only
 * file system, or is a dangling link. */
static int is_inaccessible(void *parent, const char *name) {
    _cleanup_free_ char *path = xasprintf("%s/%s", (const char *)parent, name);
    struct stat status;

    if (data_file_is_ignored(name))
        return 0;
    if (access(path, R_OK | W_OK) < 0)
        return errno != ENOENT || lstat(path, &status) == 0;
    return stat(path, &status) == 0 && S_ISDIR(status.st_mode) &&
           store_each_entry(path, is_inaccessible, path) != 0;
}

/* Whether a node has used the directory. DataDirectory= may point to another program's directory by
 * mistake, and a repair must not touch that. */
static bool was_used_by_a_node(const char *path) {
    struct data_survey survey;

    return data_files_survey(path, &survey) == 0 && survey.is_of_node;
}

static bool examine_identity(struct directory *directory, const char *name,
                             struct repair_request *request) {
    struct failure failure = {0};

    if (directory_read_identity(directory, name, &failure) != 0) {
        request->damage = DAMAGE_MEMBER;
        return failure.damage != DAMAGE_NONE;
    }
    if (directory->copy || directory->second_to != 0 || directory->removed_index != 0 ||
        directory->unfinished != DIRECTORY_FINISHED)
        return false;
    if (directory->cluster_id == 0) {
        request->damage = DAMAGE_MEMBER;
        request->member_id = request->member_id ?: directory->member_id;
        return true;
    }
    /* Refuse a request with another cluster ID, which may date from before a recovery. */
    if (request->cluster_id != 0 && request->cluster_id != directory->cluster_id)
        return false;
    request->cluster_id = directory->cluster_id;
    request->member_id = directory->member_id;
    return true;
}

static bool examine_state(const struct directory *directory) {
    _cleanup_free_ char *name = NULL;
    struct failure failure = {0};
    int r = state_read_current(directory->state_path, &name, &failure)
                ?: state_check_release(directory->state_path, name, &failure);

    return r <= 0 || failure.damage != DAMAGE_NONE;
}

static bool examine_log(const struct directory *directory, struct repair_request *request) {
    struct log_store_options options = {
        .directory = directory->log_path,
        .incarnation = directory->incarnation ? directory->incarnation + 1 : UINT64_MAX,
        .lacks_state = true,
    };
    struct log_verification verification;
    struct failure failure = {0};
    struct log_floor bounds;

    if (log_floor_read(directory->log_path, &bounds) < 0 || bounds.member_id == 0) {
        request->damage = DAMAGE_MEMBER;
        return true;
    }
    request->member_id = request->member_id ?: bounds.member_id;
    options.member_id = directory->member_id ?: bounds.member_id;
    if (log_store_verify(&options, &verification, &failure) != 0) {
        request->damage = DAMAGE_MEMBER;
        return failure.damage != DAMAGE_NONE;
    }
    log_recovery_deinit(&verification.recovery);
    return true;
}

bool repair_examine(struct directory *ret, const char *path, const char *name,
                    struct repair_request *request) {
    _cleanup_(directory_deinit) struct directory directory = directory_at(path);

    if (!was_used_by_a_node(path) || is_inaccessible(directory.path, "log") ||
        is_inaccessible(directory.path, "state") || directory_take_lock(&directory, NULL) != 0 ||
        !examine_identity(&directory, name, request) || !examine_state(&directory) ||
        !examine_log(&directory, request))
        return false;
    *ret = directory;
    directory = DIRECTORY_NULL;
    return true;
}
