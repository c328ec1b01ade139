#include "daemon/tools/later_revocations.h"

#include <stdio.h>

#include "backup/backup_access.h"
#include "base/cleanup.h"
#include "tls/certificates/files.h"
#include "tls/certificates/kept_revocations.h"
#include "tls/certificates/serial.h"

/* Only a node with its CA's key saves a CRL with its data. */
static void collect_from_machine(const struct tool_options *options, struct buffer *set) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    struct failure ignored;

    if (options->signing_directory[0] &&
        authority_read(options->signing_directory, &authority, &ignored) == 0)
        revocations_collect_renamed(options->data_directory, authority.certificate, set);
}

/* Leaves `later` empty if the restored data has all revocations. */
static void find_later(const struct tool_options *options, struct backup_source *source,
                       struct buffer *later) {
    _cleanup_(backup_access_deinit) struct backup_access access = {.serial_of_user =
                                                                       serial_bytes_of_user};
    _cleanup_(buffer_deinit) struct buffer restored = BUFFER_NULL;
    struct failure ignored; /* the restore reports a damaged backup */

    collect_from_machine(options, later);
    if ((later->size == 0 && source->kind != BACKUP_SOURCE_ARCHIVE) ||
        backup_access_read(&access, source, &ignored) != 0)
        return;
    buffer_set(&restored, buffer_bytes(&access.revoked));
    backup_access_add_later(&access, options->backup);
    buffer_append(later, access.revoked.data, access.revoked.size);
    revoked_set_sort(later);
    if (revoked_set_covers(&restored, later))
        later->size = 0;
}

bool later_revocations_keep(const struct tool_options *options, struct backup_source *source) {
    _cleanup_(buffer_deinit) struct buffer later = BUFFER_NULL;
    struct failure failure;

    if (!getenv(REVOCATIONS_KEPT_VARIABLE))
        find_later(options, source, &later);
    if (later.size == 0)
        return true;
    revoked_set_sort(&later);
    if (!options->signing_directory[0]) {
        failure_set(&failure, ERROR_NOT_FOUND, "The node has no SigningDirectory=.");
    } else if (revocations_keep(options->signing_directory, &later, &failure) == 0) {
        printf("Kept later revocations in %s/ca.crl.\n", options->signing_directory);
        return true;
    }
    fprintf(stderr,
            "raftkvd: warning: Certificates that were revoked after the restored point will work "
            "again. %s Revoke them again, or restore as root on a machine with the CA's key.\n",
            failure.message);
    return false;
}
