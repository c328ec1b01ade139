/* known_holder: asks the nodes of this machine what their cluster knows of a name. */
#pragma once

#include "tls/certificates/certificates.h"

enum holder_state {
    HOLDER_UNCHECKED, /* no node has answered */
    HOLDER_UNKNOWN,
    HOLDER_KNOWN, /* as a user or member, or from an invitation */
};

struct holder_record {
    enum holder_state state;
    int64_t last_issued; /* the latest issue time of a certificate from an invitation; 0: none */
};

/* Uses D-Bus, or else the TLS files in `own_directory`, which may be NULL. */
struct holder_record holder_look_up(const struct identity *holder, const char *own_directory);
