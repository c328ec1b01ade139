/* early_session: sessions that start before the grant of their lease is committed. The grant and
 * the session's first write then need only one disk sync together
 * (docs/internals/history.md#early-grants). These functions are implemented in session.c, and are
 * not part of the public API. */
#pragma once

#include "library/raftkv.h"

/* Starts a session as raftkv_session_new() does, but lets the leader answer before the grant is
 * committed. So the lease may not exist yet when the session has started. */
struct raftkv_session *session_new_early(struct raftkv_client *client, uint64_t ttl_ms);
/* Whether the session has started early, that is, the leader answered the request for its lease
 * before the grant was committed. */
bool session_began_early(const struct raftkv_session *session);
/* Call this when a write in a session from session_new_early() has failed with SESSION_ENDED. It
 * frees that session, and returns a new one that waits for its lease to be committed. */
struct raftkv_session *session_replace(struct raftkv_session *ended);
/* Takes a session that session_replace() has returned. Returns true if the cluster has proved that
 * the lease of the replaced session was never granted. In that case, none of the writes in the
 * replaced session took effect. */
bool session_replaces_lost(const struct raftkv_session *session);
