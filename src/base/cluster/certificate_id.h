/* What identifies a user's certificate when it is revoked. Renewals keep all of it. */
#pragma once

#include <stdint.h>

#include "base/limits.h"

enum { CERTIFICATE_SERIAL_SIZE = 20 };

struct certificate_id {
    /* The ID of the invitation that the certificate is from, or 0. Invitation IDs and user IDs are
     * both revisions. So if the user's ID is higher than this, the certificate was issued to an
     * earlier user of the same name. */
    uint64_t invitation;
    uint64_t first_issued; /* seconds since 1970; 0: unknown, as for another CA's certificate */
    uint8_t serial[CERTIFICATE_SERIAL_SIZE]; /* by which a CRL lists it; only with first_issued */
    char holder[USER_NAME_MAX + 1];
};
