/* The table of operations, for what keeps it (operations.c) and what tells of it
 * (execute_operations.c). */
#pragma once

#include "service/core/call.h"

struct operation {
    uint64_t token; /* 0: the place is free */
    const struct request_kind *kind;
    char subject[MEMBER_NAME_MAX + 1];
    char asked_by[MEMBER_NAME_MAX + 1];
    bool running, failed;
    struct call *call;     /* NULL: it has ended, or is a backup */
    uint64_t backup;       /* its token for those who read it; 0: it is none */
    uint64_t begun, ended; /* host time */
    uint8_t *result;       /* an encoded Response, what its caller was answered; NULL: not yet */
    size_t result_size;
    struct list waiting; /* calls that await its end */
    bool answering;      /* those calls */
    struct list reading; /* the call that waits for a chunk of the backup */
    const struct service_client *reader; /* the connection that asked for the latest chunk, */
    uint64_t reader_closed;              /* and the host time at which it closed; 0: it has not */

    char phase[64];
    uint64_t done, total;
    const char *unit;
    bool changed; /* since the caller was last told */
};

struct operations {
    struct operation places[OPERATIONS_MAX];
    uint64_t last_token;
    size_t running;
    uint64_t look_at; /* host time; UINT64_MAX: nothing is running */
};

/* One that goes on without the call. NULL: there are too many, which the call was answered. */
struct operation *operation_new(struct call *call);
/* How far it has come. */
void operation_note(struct service *service, struct operation *operation, const char *phase,
                    uint64_t done, uint64_t total, const char *unit);
void operation_fail(struct service *service, struct operation *operation,
                    const struct failure *failure);
/* NULL: there is none of this token. */
struct operation *operation_find(const struct service *service, uint64_t token);
/* Whether it ended so long ago that it is no longer told of. */
bool operation_is_stale(const struct service *service, const struct operation *operation);
/* What is said of one; valid as long as the operation. */
Raftkv__V1__Operation operation_describe(const struct service *service,
                                         struct operation *operation);
/* Answers a call that asked for it. */
void operation_answer(struct call *call, struct operation *operation);

void operations_init(struct service *service);
void operations_deinit(struct service *service);
void operations_tick(struct service *service);
uint64_t operations_deadline(const struct service *service);
/* False: there are too many, which the call was answered. */
bool operation_begin(struct call *call);
/* Its call was answered with that. */
void operation_end(struct service *service, struct operation *operation,
                   const Raftkv__V1__Response *response);
/* Its caller is gone, and the call has ended without an answer. */
void operation_abandoned(struct service *service, struct operation *operation,
                         bool outcome_unknown);
/* The caller is gone: whether the call goes on without it. */
bool operation_outlives(struct call *call);
/* How far the call has come, if it is an operation. Without a total the unit (static) does not
 * count. */
void operation_report(struct call *call, const char *phase, uint64_t done, uint64_t total,
                      const char *unit);
