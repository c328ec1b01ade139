/*
 * late: keeps listening for the answer to a try that the client has stopped waiting for.
 *
 * The client cannot tell a slow line from a hung node, so it tries another node early. If the first
 * node answers after all, that answer is as good as any, and comes sooner.
 */
#include "library/connection.h"

static struct late_answer *late_of(struct list *link) {
    return container_of(link, struct late_answer, link);
}

void late_expect(struct raftkv_pending *call) {
    struct late_answer *late = call->late;
    struct list *list, *next;

    if (!call->in_bucket || call->streams || late->connection)
        return;
    late->connection = call->connection;
    late->id = call->id;
    late->sent_at = call->sent_at;
    next = list = &call->connection->late_answers;
    while (next->previous != list && late_of(next->previous)->id > late->id)
        next = next->previous;
    list_append(next, &late->link);
}

void late_forget(struct late_answer *late) {
    if (late->connection)
        list_remove(&late->link);
    late->connection = NULL;
}

void late_forget_all(struct connection *connection) {
    while (!list_empty(&connection->late_answers))
        late_forget(late_of(connection->late_answers.next));
}

struct late_answer *late_find(struct connection *connection, uint64_t id) {
    LIST_EACH (struct late_answer, late, &connection->late_answers, link) {
        if (late->id >= id)
            return late->id == id ? late : NULL;
    }
    return NULL;
}
