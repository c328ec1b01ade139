#include "base/limits.h"
#include "proto/versions.h"

/*
 * The request fields and the kinds of request that the oldest supported release lacks. A kind is a
 * field of Request. The fields of a new message need no rows. Delete a row when every supported
 * release has its field; test_releases.py compares this table with the released schemas.
 *
 * An example: {&raftkv__v1__put_request__descriptor, 9, .protocol = PROTOCOL_V11},
 */
const struct request_addition request_additions[] = {
    {},
};
