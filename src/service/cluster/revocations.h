/* What the daemon, which owns the TLS files, reports of its CRLs. */
#pragma once

struct service;

/* Sets MemberStatus.revocations. */
void service_set_revocations(struct service *service, const char *summary);
