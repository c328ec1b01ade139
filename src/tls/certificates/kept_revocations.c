#include "tls/certificates/kept_revocations.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <string.h>
#include <sys/file.h>

#include "base/cleanup.h"
#include "base/starts_with.h"
#include "cluster/revoked_set.h"
#include "tls/certificates/crl.h"
#include "tls/certificates/files.h"

void revocations_collect(const char *directory, X509 *authority, struct buffer *set) {
    _cleanup_(crls_free) STACK_OF(X509_CRL) *crls = NULL;
    struct failure ignored;

    (void)crls_load(directory, &crls, &ignored);
    for (int i = 0; i < sk_X509_CRL_num(crls); i++)
        if (!authority || crl_is_signed_by(sk_X509_CRL_value(crls, i), authority))
            crl_collect(sk_X509_CRL_value(crls, i), set);
}

/* The suffix former-TIME is that of the set-up commands. They have kept the revocations already,
 * unless those were a rehearsal's. */
void revocations_collect_renamed(const char *data_directory, X509 *authority, struct buffer *set) {
    _cleanup_free_ char *for_parent = xstrdup(data_directory), *for_name = xstrdup(data_directory);
    _cleanup_free_ char *start = xasprintf("%s.", basename(for_name));
    const char *parent = dirname(for_parent);
    _cleanup_closedir_ DIR *directory = opendir(parent);
    const struct dirent *entry;

    while (directory && (entry = readdir(directory))) {
        _cleanup_free_ char *path = xasprintf("%s/%s", parent, entry->d_name);

        if (starts_with(entry->d_name, start) &&
            !starts_with(entry->d_name + strlen(start), "former-"))
            revocations_collect(path, authority, set);
    }
}

static int add_to_crl(const char *directory, const struct authority *authority,
                      const struct buffer *set, struct failure *failure) {
    const struct crl_change change = {.entries = set, .is_replicated = true};
    _cleanup_(crls_free) STACK_OF(X509_CRL) *all = NULL, *own = NULL;
    _cleanup_(buffer_deinit) struct buffer saved = BUFFER_NULL;
    _cleanup_(crl_free) X509_CRL *crl = NULL;
    X509_CRL *previous;
    int r = crls_load(directory, &all, failure);

    if (r != 0)
        return r;
    for (int i = 0; i < sk_X509_CRL_num(all); i++)
        if (crl_is_signed_by(sk_X509_CRL_value(all, i), authority->certificate))
            crls_merge(&own, sk_X509_CRL_value(all, i));
    previous = sk_X509_CRL_value(own, sk_X509_CRL_num(own) - 1);
    if (previous)
        crl_collect(previous, &saved);
    revoked_set_sort(&saved);
    if (revoked_set_covers(&saved, set))
        return 0;
    r = crl_new(authority, previous, &change, &crl, failure);
    if (r != 0)
        return r;
    crls_merge(&own, crl);
    return crls_add(directory, CERTIFICATE_AUTHORITY, own, failure);
}

int revocations_keep(const char *directory, const struct buffer *set, struct failure *failure) {
    _cleanup_(authority_deinit) struct authority authority = {0};
    _cleanup_close_ int lock = -1;

    if (set->size == 0)
        return 0;
    /* Revocations and rotations take this lock too. */
    lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock < 0 || flock(lock, LOCK_EX) < 0)
        return failure_set(failure, ERROR_INTERNAL, "Cannot lock %.300s: %s.", directory,
                           strerror(errno));
    return authority_load(directory, &authority, failure)
               ?: add_to_crl(directory, &authority, set, failure);
}
