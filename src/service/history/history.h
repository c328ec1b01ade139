/*
 * service/history: the requests that show a key's versions, read changes and compact the history.
 * It does not decide how much is retained; node/storage/history.c does. May use the core and auth.
 */
#pragma once

#include "service/core/feature.h"

extern const struct feature history_feature;

/*
 * Whether the leader may propose a command that reads `revision`. If not, the members must first
 * agree on where their histories start. The call then waits and is routed again, or it fails.
 */
bool history_is_common(struct call *call, uint64_t revision);

/* For the node: sets the revision that Compacted errors report. */
void service_set_compacted_revision(struct service *service, uint64_t revision);
/* For the node: passes on the fields of StoredHistory from a state that it has loaded. */
void service_set_common_history(struct service *service, uint64_t revision, bool agreed);
/* Whether a compaction has been applied, so that all members have the revisions after it. */
bool service_has_common_history(const struct service *service);

/* ---- private to this folder ---- */

extern const struct request_handler history_handlers[], time_handlers[], changes_handlers[];
void changes_add_statistics(struct service *service, struct statistics *statistics);
/* Answers the forwarded compactions that this node has now applied, or all if it is stopping. */
void history_answer_compactions(struct service *service, uint64_t applied_index);
