/* How raftkvctl shows the history. */
#pragma once

#include "client/output/output.h"

/* JSON: {"events": [as for watch], "revision", "compacted_revision", "more", "next"}. The caller
 * sets list->output and list->keys_only, and frees list->table. */
void output_history_page(struct output_list *list, const Raftkv__V1__HistoryResponse *page,
                         bool with_times, bool is_last);
/* JSON: {"revision", "compacted_revision"} */
void output_compact(const struct output *output, const Raftkv__V1__CompactResponse *response);
/* The line of status that says how far back the history of a member reaches. Terminal only. */
void output_history_reach(const struct output *output, const Raftkv__V1__MemberStatus *member);
