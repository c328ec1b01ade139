/* Revokes a user's certificate that its owner replaces or gives up, since copies of it may exist.
 */
#pragma once

#include "base/cluster/certificate_id.h"
#include "client/transport/transport.h"

struct old_certificate {
    struct certificate_id id;
    struct transport *transport; /* NULL: there is nothing to revoke */
    int result;
    struct failure failure;
};

/* Connects with the certificate in `directory`, which is borrowed, if it is from init or join. The
 * files may be replaced afterwards. `members` are tried besides the saved ones, and may be NULL. */
void old_certificate_open(struct old_certificate *old, const char *directory, const char *members);
/* A failure is only a warning, because the cluster may be gone. */
void old_certificate_revoke(struct old_certificate *old);
void old_certificate_close(struct old_certificate *old);
