/*
 * Quotas limit what each user has in flight on this node, over all interfaces and connections. A
 * user may take a quarter of the node's limits, so that one program cannot crowd out the others.
 * Nothing is charged while access control is off, nor to root over D-Bus.
 *
 * A request that exceeds its user's quota waits before any work is done for it. While it waits, it
 * does not count toward the node's limits, so it cannot displace other users' requests.
 */
#pragma once

#include "base/complaints.h"
#include "service/core/tenants.h"

struct quotas {
    struct list over_quota; /* a rotation of the users with waiting calls */
    /* The waiting calls, which do not count toward the node's limits. */
    struct quota_amount waiting;
    bool has_capacity; /* quotas_resume() is due */
    uint64_t refused;  /* see quota_report_refusal() */
    struct complaints complaints;
};

/* The part of a user's quota that one request or watch takes. A zeroed charge takes nothing. */
struct quota_charge {
    struct tenant *tenant;
    enum quota_kind kind;
    size_t bytes;
};

void quotas_init(struct quotas *quotas);

/* Charges one item of this size to the caller. Returns 0, or ERROR_BUSY with the failure. */
[[nodiscard]] int quota_charge(struct service *service, const struct asker *asker,
                               enum quota_kind kind, size_t bytes, struct quota_charge *ret,
                               struct failure *failure);
void quota_release(struct service *service, const struct quota_charge *charge);

/* Charges a new call, and sets its tenant. Returns false if the call must wait for its user's
 * earlier calls, or has been refused because it may not wait. */
bool quota_admits(struct call *call);
/* Detaches the call from its connection, which the call is about to outlive. The connection stops
 * counting the call as waiting. */
void quota_detach_flow(struct call *call);
/* Charges the waiting calls that fit now, and passes them to admit(). A stopping node refuses
 * them instead. */
void quotas_resume(struct service *service, void (*admit)(struct call *call));

/* Counts and logs that a request is refused because the user cannot have more of `what`, such as
 * "leases". */
void quota_report_refusal(struct service *service, const char *user, const char *what);

void quotas_add_statistics(const struct service *service, struct statistics *statistics);
