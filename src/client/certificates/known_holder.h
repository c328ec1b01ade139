/* known_holder: asks the nodes of this machine whether a name is in use in their cluster. */
#pragma once

#include "tls/certificates/certificates.h"

enum holder_state {
    HOLDER_UNCHECKED, /* no node has answered */
    HOLDER_UNKNOWN,
    HOLDER_KNOWN, /* as a user or member, or from an invitation */
};

/* Uses D-Bus, or else the TLS files in `own_directory`, which may be NULL. */
enum holder_state holder_look_up(const struct identity *holder, const char *own_directory);
