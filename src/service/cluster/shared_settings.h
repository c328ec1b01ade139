/* How the daemon, which owns the configuration, reports the shared settings to the service. */
#pragma once

struct service;

/* Sets the text for the status, invitations and backups; see cluster/settings_text.h. */
void service_set_shared_settings(struct service *service, const char *text);
