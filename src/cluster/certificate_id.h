/* The fields by which a revocation identifies a user's certificate. They all stay the same when the
 * certificate is renewed. */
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
    /* The serial number under which a CRL lists the certificate. Set only if `first_issued` is. */
    uint8_t serial[CERTIFICATE_SERIAL_SIZE];
    uint8_t name_serial[CERTIFICATE_SERIAL_SIZE]; /* the same for all certificates of the holder */
    char holder[USER_NAME_MAX + 1];
    /* Only for a node, or root on a member, and otherwise zero: the serial number that stands for
     * that member's machine, and the time that orders the certificate and such a revocation. */
    uint8_t machine_serial[CERTIFICATE_SERIAL_SIZE];
    uint64_t machine_since;
};
