/*
 * service/lease: grants, renews, revokes and expires leases. It never deletes a key itself: it
 * proposes the end of a lease, which the state machine applies. May use the core and auth.
 */
#pragma once

#include "service/core/feature.h"

extern const struct feature lease_feature;

/* ---- private to this folder ---- */

extern const struct request_handler lease_handlers[];
