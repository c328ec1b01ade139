/* The changes to a machine's files. Their order lets the node start after a crash at any point. */
#include <errno.h>
#include <sys/file.h>

#include "base/cleanup.h"
#include "base/file.h"
#include "tls/rotation/replaced.h"
#include "tls/rotation/stages.h"

int rotation_save(const struct rotation *rotation, const char *directory,
                  enum certificate_kind kind, struct failure *failure) {
    _cleanup_(secret_buffer_deinit) struct buffer packed = BUFFER_NULL;

    rotation_pack(rotation->message, &packed);
    return certificate_file_write(directory, FILE_ROTATION, kind, &packed, true, failure);
}

int rotation_delete(const char *directory, struct failure *failure) {
    _cleanup_free_ char *path = certificate_path(directory, FILE_ROTATION);
    int r = unlink(path) < 0 && errno != ENOENT ? -errno : sync_directory_at(AT_FDCWD, directory);

    if (r < 0)
        failure_set(failure, ERROR_INTERNAL, "%s: %s", path, strerror(-r));
    return r;
}

bool rotation_is_obsolete(const char *node, const char *authority) {
    _cleanup_free_ char *key = certificate_path(authority, FILE_AUTHORITY_KEY);
    _cleanup_(rotation_deinit) struct rotation rotation = {0};
    struct failure ignored;

    if (rotation_load(&rotation, node, &ignored) != 0 || !rotation.message)
        return false; /* the node has no record of a rotation */
    if (!rotation_is_unfinished(&rotation))
        return true;
    return access(key, F_OK) < 0 && errno == ENOENT;
}

int certificate_move(const char *directory, enum certificate_kind kind, const X509 *from,
                     const struct authority *to, uint64_t lifetime_ms, struct failure *failure) {
    _cleanup_(certificate_summary_deinit) struct certificate_summary summary = {0};
    _cleanup_(certificate_free) X509 *old = NULL, *new = NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    struct terms terms;
    int r = certificate_load(directory, &old, failure);

    if (r != 0 || !certificate_is_signed_by(old, from))
        return r;
    certificate_summarize(old, &summary);
    terms = certificate_terms(old, (int64_t)(lifetime_ms / 1000));
    r = subject_check(&summary.identity, failure);
    if (r == 0)
        r = certificate_issue(&summary.identity, X509_get0_pubkey(old), to, NULL, &terms, &new,
                              failure);
    if (r == 0)
        r = authorities_add_one(directory, kind, to->certificate, failure);
    if (r != 0)
        return r;
    certificate_to_pem(new, &text);
    return certificate_file_write(directory, FILE_CERTIFICATE, kind, &text, true, failure);
}

int rotation_recertify(const struct rotation *rotation, const char *directory,
                       enum certificate_kind kind, struct failure *failure) {
    return certificate_move(directory, kind, rotation->old, &rotation->new,
                            rotation->message->lifetime_ms, failure);
}

/* Writes the new CA's certificate and key. After a crash between the two, the node signs nothing
 * until the stage is repeated. */
static int replace_authority(const struct authority *new, const char *directory,
                             struct failure *failure) {
    _cleanup_(secret_buffer_deinit) struct buffer key = BUFFER_NULL;
    _cleanup_(buffer_deinit) struct buffer text = BUFFER_NULL;
    const enum certificate_kind kind = CERTIFICATE_AUTHORITY;
    int r;

    certificate_key_to_pem(new->key, &key);
    certificate_to_pem(new->certificate, &text);
    r = certificate_file_write(directory, FILE_AUTHORITIES, kind, &text, true, failure);
    if (r == 0)
        r = certificate_file_write(directory, FILE_AUTHORITY_KEY, kind, &key, true, failure);
    return r != 0 ? r : authority_share(directory, failure);
}

/* Copies the CA's CRLs to the node's directory. Another node of this machine may drop the old CA,
 * and with it the shared CRL, before this node does. */
static int copy_crls(const char *authority, const char *node, struct failure *failure) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;

    return crls_load(authority, &crls, failure) ?: crls_add(node, CERTIFICATE_NODE, crls, failure);
}

static int drop_authority(X509 *old, const char *node, const char *authority,
                          struct failure *failure) {
    int r = replaced_add(authority, CERTIFICATE_AUTHORITY, old, failure);

    if (r == 0)
        r = authorities_remove(node, CERTIFICATE_NODE, old, failure);
    return r != 0 ? r : authorities_remove(authority, CERTIFICATE_AUTHORITY, old, failure);
}

static int change_files(const struct rotation *rotation, const char *node, const char *authority,
                        struct failure *failure) {
    switch (rotation_stage(rotation)) {
    case STAGE(TRUST):
        return authorities_add_one(node, CERTIFICATE_NODE, rotation->new.certificate, failure);
    case STAGE(SWITCH):
        return copy_crls(authority, node, failure) ?: replace_authority(&rotation->new, authority, failure)
                   ?: rotation_recertify(rotation, node, CERTIFICATE_NODE, failure);
    case STAGE(DROP):
        return drop_authority(rotation->old, node, authority, failure);
    default:
        return 0;
    }
}

static int authorize(const struct rotation *wanted, const struct rotation *reached,
                     const char *node, const char *authority, struct failure *failure) {
    _cleanup_(authority_deinit) struct authority current = {0};
    _cleanup_(certificate_free) X509 *own = NULL;
    int r;

    if (rotation_is_same(wanted, reached))
        return rotation_authorize(wanted, reached, NULL, failure);
    r = authority_load(authority, &current, failure) ?: certificate_load(node, &own, failure);
    if (r != 0)
        return r;
    if (!certificate_is_of_node(own) || !certificate_is_signed_by(own, current.certificate))
        return failure_set(failure, ERROR_UNSUPPORTED,
                           "%s has no node certificate of the CA in %s.", node, authority);
    return rotation_authorize(wanted, reached, current.certificate, failure);
}

int rotation_install(struct bytes packed, const char *node, const char *authority,
                     struct failure *failure) {
    _cleanup_(rotation_deinit) struct rotation wanted = {0}, reached = {0};
    _cleanup_close_ int lock = open(authority, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int r;

    if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) < 0)
        return failure_set(failure, errno == EWOULDBLOCK ? ERROR_BUSY : ERROR_INTERNAL,
                           "Cannot lock %s: %s.", authority, strerror(errno));
    r = rotation_unpack(&wanted, packed, failure) ?: rotation_load(&reached, node, failure);
    if (r == 0)
        r = authorize(&wanted, &reached, node, authority, failure);
    if (r != 0 || rotation_has_reached(&reached, &wanted))
        return r;
    return change_files(&wanted, node, authority, failure)
               ?: rotation_save(&wanted, node, CERTIFICATE_NODE, failure);
}
