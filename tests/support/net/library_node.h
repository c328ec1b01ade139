/* A fake node that a test of libraftkv scripts message by message, and a client of it. */
#pragma once

#include "library/raftkv.h"
#include "proto/unpack.h"

typedef Raftkv__V1__Request Request;
typedef Raftkv__V1__Response Response;

struct stand {
    int listener, node; /* the node's side of the connection; -1: there is none */
    struct raftkv_client *client;
    char log[4096]; /* what the callbacks received */
};

#define WITH_NODE(test) cmocka_unit_test_setup_teardown(test, stand_set_up, stand_tear_down)

int stand_set_up(void **state);
int stand_tear_down(void **state);

/* Serves the client until the descriptor is readable. */
void wait_for(struct stand *stand, int fd);
void accept_client(struct stand *stand);
void disconnect(struct stand *stand);

/* The next request of any kind. Accepts the client first if it is not connected. */
Request *receive_any(struct stand *stand);
/* Answers the request if it is a probe for a leader, which the client sends on a slow machine. */
bool answer_question(struct stand *stand, const Request *request);
/* Returns the next request that is not a probe for a leader. Asserts that it is of the kind
 * `kind`. */
Request *receive(struct stand *stand, Raftkv__V1__Request__BodyCase kind);
#define RECEIVE(stand, KIND) receive(stand, RAFTKV__V1__REQUEST__BODY_##KIND)
void drop(Request *request);

void answer(struct stand *stand, uint64_t id, Response *response);
void answer_error(struct stand *stand, uint64_t id, Raftkv__V1__ErrorCode code,
                  bool outcome_unknown);
void answer_put(struct stand *stand, uint64_t id, uint64_t revision);
