/*
 * versions: which protocol version a node needs to understand the options of a request.
 *
 * A node refuses a kind of request that it does not know, but protobuf makes it skip an unknown
 * field: a conditional delete would become a plain delete. So the library, and a node that forwards
 * a request, compare the request with the version of the receiver before they send it.
 */
#pragma once

#include <stdint.h>

#include "base/error.h"
#include "raftkv.pb-c.h"

struct request_option {
    uint32_t protocol; /* the first version that has it */
    const char *name;  /* of the field; static */
    /* The version that all members need to apply the write. It is below `protocol` if the leader
     * translates the field into older commands. */
    uint32_t log_protocol;
};

/* The first protocol version that has this field of a request, or of a message inside one. */
uint32_t field_protocol(const ProtobufCMessageDescriptor *message, uint32_t number);

/* Of the fields that are set in the request, at any depth, returns the one that needs the highest
 * protocol version. The result's `protocol` is 0 if every node that knows this kind of request also
 * knows all those fields. */
struct request_option request_newest_option(const Raftkv__V1__Request *request);

/* Explains that a node is too old for the option. Returns ERROR_UNSUPPORTED. */
int request_option_refuse(struct request_option option, struct failure *failure);
