/* What the service learns of a client's certificate, besides its certificate_id. */
#pragma once

#include <stdint.h>

struct client_certificate {
    uint64_t issuer;   /* identifies the key of its CA; 0: there is no certificate */
    int64_t expires;   /* seconds since 1970; 0: unknown */
    int64_t warn_from; /* when the last tenth of its lifetime starts; 0: no warning is due */
    bool is_local;     /* the client runs on the node's machine */
};
