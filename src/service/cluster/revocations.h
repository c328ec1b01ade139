/* How the daemon, which owns the TLS files, reports its CRLs to the service. */
#pragma once

#include "cluster/crl_summary.h"

struct service;

/* Sets MemberStatus.revocations and .local_revocations. */
void service_set_revocations(struct service *service, const struct crl_summary *summary);
