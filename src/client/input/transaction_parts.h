/*
 * The parts of a transaction, put together from the names of their members. Both forms in which
 * raftkvctl reads a transaction (transaction_input.h) use it, so they know the same names, and
 * refuse the same things.
 */
#pragma once

#include <stdbool.h>

#include "client/input/source.h"
#include "proto/unpack.h"

/* What one list of a transaction may consist of. */
struct part_kind {
    const char *name;         /* "put"; of a compare "if" */
    const char *arguments[3]; /* members that the text form gives by position; ends with NULL */
    size_t required;          /* so many of them */
    const char *members[10];  /* all; ends with NULL */
    const char *usage;        /* in the text form */
    Raftkv__V1__TransactionOperation__BodyCase body;
    const ProtobufCMessageDescriptor *descriptor;
};

struct part {
    const struct part_kind *kind;
    struct place place;
    ProtobufCMessage *message; /* of the transaction */
};

/* A member that waits for its value. */
struct member {
    ProtobufCMessage *message;
    const ProtobufCFieldDescriptor *field;
};

/* Appends an empty part. The second fails for a name that is no operation. */
struct part transaction_add_compare(Raftkv__V1__TransactionRequest *transaction,
                                    struct place place);
int transaction_add_operation(Raftkv__V1__TransactionRequest *transaction, bool otherwise,
                              struct place place, const char *name, struct part *ret,
                              struct failure *failure);

/* Fails for a name that the part does not have, and for a member that has its value already. */
int part_find(const struct part *part, struct place place, const char *name, struct member *ret,
              struct failure *failure);
/* Copies the bytes. */
void member_set_bytes(const struct member *member, const uint8_t *data, size_t size);
void member_set_flag(const struct member *member, bool value);
/* False: it is too large for this member. */
bool member_set_number(const struct member *member, uint64_t number);
/* "=", "!=", "<" or ">"; false: it is none of them. */
bool member_set_relation(const struct member *member, const char *text);

/* Once all members are set: whether those are there that have to be. */
int part_finish(const struct part *part, struct failure *failure);
