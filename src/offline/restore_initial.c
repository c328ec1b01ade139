/* Converts a backup to the initial state of one initial member of a new cluster. */
#include <endian.h>
#include <errno.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "backup/format/backup_read.h"
#include "backup/format/digest.h"
#include "base/check.h"
#include "offline/sole_voter.h"
#include "store/fs/initial_state.h"

struct reading {
    EVP_MD_CTX *digest;
    struct revision_options *options;
};

static int note_users(void *data, const struct snapshot_chunk *chunk, struct failure *) {
    const struct reading *reading = data;

    offline_note_user_ids(reading->options, chunk);
    return 0;
}

static int hash_chunk(void *data, const uint8_t *chunk, size_t size, struct failure *) {
    const struct reading *reading = data;

    check(EVP_DigestUpdate(reading->digest, chunk, size) == 1);
    return 0;
}

/* Verifies the backup, and describes the initial state in *ret. The checksum in *ret covers the
 * data that becomes the state. It does not cover when, or by which program, the backup was
 * written. */
static int describe(int backup, const struct initial_members *cluster, uint64_t now_us,
                    struct initial_state *ret, struct revision_choice *ret_start,
                    struct failure *failure) {
    _cleanup_(backup_summary_deinit) struct backup_summary summary = {0};
    _cleanup_(digest_freep) EVP_MD_CTX *digest = EVP_MD_CTX_new();
    const struct snapshot_header *header = &summary.header.snapshot;
    struct revision_options options = {
        .now_us = now_us, .bump = cluster->revision_step, .continues = cluster->continues};
    struct reading reading = {digest, &options};
    const struct backup_visitor visitor = {
        .chunk = hash_chunk, .decoded = note_users, .data = &reading};
    uint8_t sum[SHA256_DIGEST_LENGTH];
    int r;

    check(digest && EVP_DigestInit(digest, EVP_sha256()) == 1);
    r = offline_rewind_backup(backup, failure)
            ?: backup_read(backup, &visitor, NULL, NULL, &summary, failure);
    if (r != 0)
        return r;
    *ret_start = revision_choose(&options, header->index, summary.header.taken);
    ret->first_index = ret_start->revision;
    snprintf(ret->members, sizeof ret->members, "%s", cluster->members);

    const uint64_t numbers[] = {htole64(header->term), htole64(header->index + options.bump)};
    check(EVP_DigestUpdate(digest, numbers, sizeof numbers) == 1);
    check(EVP_DigestUpdate(digest, cluster->members, strlen(cluster->members) + 1) == 1);
    check(EVP_DigestUpdate(digest, cluster->token, strlen(cluster->token)) == 1);
    if (cluster->continues)
        check(EVP_DigestUpdate(digest, "", 1) == 1);
    check(EVP_DigestFinal(digest, sum, NULL) == 1);
    memcpy(&ret->checksum, sum, sizeof ret->checksum);
    ret->checksum = le64toh(ret->checksum) | 1;
    return 0;
}

static int fill(int backup, struct directory *directory, const struct initial_state *initial,
                struct backup_summary *ret, struct failure *failure) {
    _cleanup_free_ char *state_path = NULL;
    int r = initial_state_begin(directory->path, &state_path);

    if (r < 0)
        return offline_unwritten(directory->path, r, failure);
    r = offline_rewind_backup(backup, failure)
            ?: backup_restore(backup, state_path, NULL, NULL, ret, failure);
    if (r != 0)
        return r;
    r = initial_state_write(directory->path, initial) ?: directory_finish_as_empty(directory);
    if (r == 0)
        return 0;
    backup_summary_deinit(ret);
    return offline_unwritten(directory->path, r, failure);
}

int offline_restore_initial(int backup, const char *path, const struct initial_members *cluster,
                            uint64_t now_us, struct restored *ret, struct failure *failure) {
    struct initial_state initial;
    struct directory directory;
    int r = describe(backup, cluster, now_us, &initial, &ret->start, failure);

    /* This identity only marks the restore as unfinished. */
    if (r == 0)
        r = directory_begin_restore(&directory, path, cluster->name, 1, 1, failure);
    if (r != 0)
        return r;
    r = fill(backup, &directory, &initial, &ret->backup, failure);
    if (r != 0)
        (void)directory_undo_restore(&directory);
    directory_deinit(&directory);
    return r;
}

static int drop_other_members(const char *path, const char *name, uint64_t now_us) {
    struct revision_options options = {.now_us = now_us};
    struct initial_state initial;
    struct initial_cluster list;
    int r = initial_state_read(path, &initial);

    if (r < 0)
        return r;
    check(initial_cluster_parse(initial.members, &list) == 0);
    list.members[0] = *(initial_cluster_find(&list, name) ?: list.members);
    list.count = 1;
    initial_cluster_format(&list, initial.members);
    /* The others may have formed the cluster and issued revisions since the restore. Small
     * revisions are those of --continue-revisions, and stay small. */
    options.minimum = initial.first_index;
    options.continues = initial.first_index < RESTORED_REVISION_MIN;
    initial.first_index = revision_choose(&options, 0, 0).revision;
    return initial_state_write(path, &initial);
}

int offline_recover_initial(const char *path, const char *name, uint64_t now_us,
                            struct failure *failure) {
    struct directory directory;
    int r = directory_open_damaged(&directory, path, NULL, failure);

    if (r != 0)
        return r;
    r = directory.cluster_id == 0 ? drop_other_members(path, name, now_us) : -EBUSY;
    directory_deinit(&directory);
    return r < 0 ? offline_unwritten(path, r, failure) : 0;
}
