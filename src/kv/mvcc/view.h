/* view: reading on other lanes than the state lane. See store/state/view.h for the rules. */
#pragma once

#include "store/state/state.h"

struct state *kv_view_open(struct state *state);
struct state *kv_view_close(struct state *view);
bool kv_view_is_outdated(const struct state *view);

/* Returns false if the view is stale. It may be NULL. Call kv_leave_views() in any case. */
bool kv_enter_views(struct state *owner, const struct state *view);
void kv_leave_views(struct state *owner);

uint64_t kv_flushes(const struct state *state);

/* A read that would wait for the disk to get this many bytes in one piece fails with -EAGAIN. */
enum { KV_WAIT_ALWAYS = 0, KV_WAIT_NEVER = 1 };
void kv_refuse_waiting(struct state *state, size_t bytes);
