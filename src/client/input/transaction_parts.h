/*
 * Builds the comparisons and operations of a transaction from the names of their members. Both
 * input forms (transaction_input.h) use it, so they accept the same names and values.
 */
#pragma once

#include <stdbool.h>

#include "client/input/source.h"
#include "proto/unpack.h"

/* A kind of comparison or operation. */
struct part_kind {
    const char *name;         /* such as "put"; "if" for a comparison */
    const char *arguments[3]; /* members that the text form gives by position; ends with NULL */
    size_t required;          /* how many of those are mandatory */
    const char *members[10];  /* all; ends with NULL */
    const char *usage;        /* in the text form */
    Raftkv__V1__TransactionOperation__BodyCase body;
    const ProtobufCMessageDescriptor *descriptor;
};

struct part {
    const struct part_kind *kind;
    struct place place;
    ProtobufCMessage *message; /* owned by the transaction */
};

/* A member that is about to be set. */
struct member {
    ProtobufCMessage *message;
    const ProtobufCFieldDescriptor *field;
};

/* These append an empty part. The second fails if `name` is not an operation. */
struct part transaction_add_compare(Raftkv__V1__TransactionRequest *transaction,
                                    struct place place);
int transaction_add_operation(Raftkv__V1__TransactionRequest *transaction, bool otherwise,
                              struct place place, const char *name, struct part *ret,
                              struct failure *failure);

/* Fails if the part has no such member, or if it is already set. */
int part_find(const struct part *part, struct place place, const char *name, struct member *ret,
              struct failure *failure);
/* Copies the bytes. */
void member_set_bytes(const struct member *member, const uint8_t *data, size_t size);
void member_set_flag(const struct member *member, bool value);
/* Returns false if the number is too large for the member. */
bool member_set_number(const struct member *member, uint64_t number);
/* Returns false unless the member is the revision of a read, and the text is a time. */
bool member_set_time(const struct member *member, const char *text);
/* As point_explain(), for a text that member_set_time() has refused. */
char *member_explain_time(const struct member *member, const char *text);
/* What member_set_number() and member_set_time() accept for the member, for an error message. */
const char *member_describe_number(const struct member *member);
/* Returns false unless the text is "=", "!=", "<" or ">". */
bool member_set_relation(const struct member *member, const char *text);

/* Call after the last member. Checks that the required ones are present. */
int part_finish(const struct part *part, struct failure *failure);

/* ERROR_TOO_LARGE once the lists are longer than a node would decode. The node checks the exact
 * limits; this only keeps endless input from filling the memory. */
int transaction_check_parts(const Raftkv__V1__TransactionRequest *transaction,
                            struct failure *failure);
