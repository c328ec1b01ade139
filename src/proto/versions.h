/*
 * versions: which protocol version a node needs to understand a request and its options.
 *
 * A node refuses a kind of request that it does not know, but protobuf makes it skip an unknown
 * field: a conditional delete would become a plain delete. So the library, and a node that forwards
 * a request, compare the request with the version of the receiver before they send it.
 */
#pragma once

#include <stdint.h>

#include "base/error.h"
#include "raftkv.pb-c.h"

struct request_addition {
    const ProtobufCMessageDescriptor *message;
    uint32_t number;
    uint32_t protocol;  /* the first version that has it; PROTOCOL_MIN: older nodes may ignore it */
    bool is_translated; /* the leader turns it into older commands, so it never reaches the log */
};

/* Ends with a zeroed row. It has a file of its own, so that a test can link another table. */
extern const struct request_addition request_additions[];

struct request_option {
    uint32_t protocol; /* the first version that has it */
    const char *name;  /* of the field; static */
    bool is_kind;      /* the field is the request's body */
    /* The version that all members need to apply the options of a write. The handler of a new kind
     * of write decides itself what its command needs. */
    uint32_t log_protocol;
};

/* Of the fields that are set in the request, at any depth, returns the one that needs the highest
 * protocol version. The result is zeroed if every supported release may get the request. */
struct request_option request_newest_option(const Raftkv__V1__Request *request);

/* Explains that a node is too old for the option. Returns ERROR_UNSUPPORTED. */
int request_option_refuse(struct request_option option, struct failure *failure);
