/* unit_route: finds out from a systemd unit's environment which TLS files and which node the
 * raftkvctl in that unit uses. */
#pragma once

/* Predicts whether a raftkvctl that runs with `environment` would use the TLS files in `directory`,
 * which may be NULL. If `of_node` is set, the result is also true if that raftkvctl would need this
 * machine's node, either to find its endpoints or to get a certificate. */
bool unit_route_uses(char *const *environment, const char *directory, bool of_node);
