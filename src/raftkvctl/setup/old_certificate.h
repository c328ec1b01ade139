/*
 * old_certificate: revokes a user's certificate when its owner replaces it or gives it up, because
 * copies of it may exist.
 *
 * This machine may be a clone, and a revocation would then lock out the original machine too. So a
 * certificate is revoked only if it is known to have been issued to this host. Two checks decide
 * that.
 *
 * The host name must match. The cluster records that name for each certificate from an invitation.
 * The file KEY_HOST_FILE, next to the key, records the name too. For root's certificate, that file
 * is the only record.
 *
 * The IP address must match as well, because a clone often keeps the host name. KEY_HOST_FILE
 * records the address. If the file or the address is missing, the leader compares this machine's
 * address with the one from which the user joined.
 */
#pragma once

#include "cluster/certificate_id.h"
#include "raftkvctl/transport/transport.h"
#include "tls/certificates/files.h"

#define KEY_HOST_FILE "key-host"

struct old_certificate {
    /* The files of the connection, if it needs a copy of the certificate. */
    struct {
        int fd;
        char *certificate, *key, *authority;
    } copy;
    struct certificate_id id;
    struct transport *transport; /* the connection for the revocation; NULL: nothing to revoke */
    /* This machine still has the IP address that was saved in KEY_HOST_FILE when the key was
     * created, so it is probably not a clone. */
    bool address_matches;
    int result;
    struct failure failure;
};

/* Records in `directory` that this host has created the key there. The return values are those of
 * file_replace(). */
[[nodiscard]] int old_certificate_record_host(const char *directory, struct failure *failure);

/*
 * Warns that revoking the certificate in `directory` may also lock out a clone of this machine that
 * has the same host name. Call it before asking for confirmation.
 *
 * The warning is needed only if KEY_HOST_FILE has no IP address by which to tell the two machines
 * apart. The leader must then tell them apart, which it cannot do if both are
 * behind one NAT.
 */
void old_certificate_warn_of_clones(const char *directory);

/* Connects to the cluster with the certificate in `directory`, so that old_certificate_revoke() can
 * revoke it later. This applies only to an unexpired certificate from init or join. The caller may
 * then replace the directory's files, but must keep the string `directory` valid. `members` lists
 * client addresses to try besides those saved in the directory, and may be NULL. */
void old_certificate_open(struct old_certificate *old, const char *directory, const char *members);
/* Revokes the certificate. A failure is only a warning, because the cluster may be gone. */
void old_certificate_revoke(struct old_certificate *old, bool is_leaving);
void old_certificate_close(struct old_certificate *old);
