/*
 * quotas: what each user has under way on this node, through all doors and connections. A user may
 * take a fourth of the node's limits, so that one careless program leaves room for the others.
 */
#pragma once

#include "service/service.h"

enum quota_kind { QUOTA_REQUESTS, QUOTA_WATCHES, QUOTA_KINDS };

/* Zero-initialised is empty. */
struct quotas {
    void *by_name; /* a tree of tsearch(3): users who have something under way, or were refused */
};

/* What one request or watch takes of a user's quota. Zero-initialised: nothing. */
struct quota_charge {
    struct quota *quota;
    enum quota_kind kind;
    size_t bytes;
};

/*
 * Charges one request or watch of this size to the user who asks; all who are no user share one
 * quota. Nothing is charged while there are no roles, nor to root over D-Bus. Returns 0, or
 * ERROR_BUSY with the failure.
 */
int quota_charge(struct service *service, const struct asker *asker, enum quota_kind kind,
                 size_t bytes, struct quota_charge *ret, struct failure *failure);
void quota_release(struct quotas *quotas, const struct quota_charge *charge);

void quotas_add_statistics(const struct quotas *quotas, struct statistics *statistics);
/* Charges that are left must not be released afterwards. */
void quotas_deinit(struct quotas *quotas);
