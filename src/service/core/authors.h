/*
 * A log entry does not say which client sent it. For LogWrites= (keys/write_log.h), the member that
 * proposes an entry therefore remembers its author until the proposal ends. The author is
 * remembered even if the client gives up or the leader steps down.
 */
#pragma once

#include "service/service.h"

struct author {
    struct list link;
    const struct proposal *proposal; /* NULL: the author is not in the list */
    const struct call *call;         /* NULL if the proposal ends an expired lease */
};

struct authors {
    struct list list; /* in the order of their proposals */
    /* Whether the call may change a key that is logged. NULL: no key is logged. */
    bool (*is_wanted)(const struct call *call);
};

/* Remembers the author if it may be needed. Call it before member_propose(). */
static inline void authors_add(struct authors *authors, struct author *author,
                               const struct proposal *proposal, const struct call *call) {
    if (!authors->is_wanted || (call && !authors->is_wanted(call)))
        return;
    *author = (struct author){.proposal = proposal, .call = call};
    list_append(&authors->list, &author->link);
}

/* Removes the author from its list. Call it when the proposal ends, even if the service has been
 * freed. */
static inline void author_forget(struct author *author) {
    if (author->proposal)
        list_remove(&author->link);
    author->proposal = NULL;
}
