/* Whether this node should get requests. The probes and the cluster's health both rest on this. */
#pragma once

#include "service/service.h"

/* Returns NULL if the check passes, or else a static reason. Sends nothing, and never waits. */
typedef const char *service_check(const struct service *service);

/* Fails if only a restart can help: a disk operation has been running for very long. */
service_check service_why_not_live;
/* Fails if the node's data differs from that of the other members. */
service_check service_why_corrupt;
/* Fails if the node cannot serve stale reads. */
service_check service_why_not_readable;
/* Fails if the node cannot serve linearizable reads and writes. */
service_check service_why_not_serving;
/* Fails if one of the three checks above does. */
service_check service_why_not_ready;
service_check service_why_not_voter;

/* Whether the leader is of a release that keeps leading while its disk hangs. Its followers can
 * find that out only with service_confirm_leader(). */
bool service_leader_may_hang(const struct service *service);
/* Sends verify-leader with a short timeout. Returns as service_handle_for(). */
struct call *service_confirm_leader(struct service *service, const struct service_caller *caller);
/* Returns NULL if that succeeded, or else a static reason. */
const char *service_why_not_confirmed(const Raftkv__V1__Response *response);

/* Returns for how many milliseconds the current job of a lane has been running; 0: it is idle. */
typedef uint64_t (*service_job_age)(void *data, enum lane lane);
/* Without this, the checks assume that no disk operation hangs. */
void service_set_job_age(struct service *service, service_job_age job_age, void *data);
