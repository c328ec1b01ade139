/* What the daemon, which owns the configuration, reports of it. */
#pragma once

struct service;

/* Sets the text for the status, invitations and backups; see base/cluster/settings_text.h. */
void service_set_shared_settings(struct service *service, const char *text);
