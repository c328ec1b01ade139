/*
 * Builds the parts of a transaction, which are its comparisons and operations. Their fields, here
 * called members, are set by name. The parsers of both text and JSON (transaction_input.h) use
 * these functions, so they accept the same names and values.
 */
#pragma once

#include "proto/unpack.h"
#include "raftkvctl/input/source.h"

/* A kind of comparison or operation. */
struct part_kind {
    const char *name; /* such as "put"; "if" for a comparison */
    /* The names of the positional arguments in a transaction's text form, such as "key" and "value"
     * for put. The list ends with NULL. */
    const char *arguments[3];
    size_t required;         /* how many of `arguments` are mandatory */
    const char *members[10]; /* the names of all members; ends with NULL */
    const char *usage;       /* the syntax in the text form */
    Raftkv__V1__TransactionOperation__BodyCase body;
    const ProtobufCMessageDescriptor *descriptor;
};

struct part {
    const struct part_kind *kind;
    struct place place;
    ProtobufCMessage *message; /* owned by the transaction */
};

/* A field of a comparison or operation, which one of the field_set_...() functions will set. */
struct part_field {
    ProtobufCMessage *message;
    const ProtobufCFieldDescriptor *field;
};

/* Appends an empty comparison to the transaction. */
struct part transaction_add_compare(Raftkv__V1__TransactionRequest *transaction,
                                    struct place place);
/* Appends an empty operation to one of the transaction's branches. Fails if `name` is not the name
 * of an operation. */
[[nodiscard]] int transaction_add_operation(Raftkv__V1__TransactionRequest *transaction,
                                            bool otherwise, struct place place, const char *name,
                                            struct part *ret, struct failure *failure);

/* Looks up a field of a comparison or operation by its name. Fails if there is no such field, or if
 * it is already set. */
[[nodiscard]] int part_find(const struct part *part, struct place place, const char *name,
                            struct part_field *ret, struct failure *failure);
/* Sets a member to a copy of the bytes. */
void field_set_bytes(const struct part_field *member, const uint8_t *data, size_t size);
void field_set_flag(const struct part_field *member, bool value);
/* Sets a member to a number. Returns false if the number is too large for that member. */
bool field_set_number(const struct part_field *member, uint64_t number);
/* Sets the revision of a get or list to a time. Returns false if the member is not such a revision,
 * or the text is not a time. */
bool field_set_time(const struct part_field *member, const char *text);
/* Explains why field_set_time() has refused a text. Returns a malloc'd sentence if the text is an
 * ambiguous or future time. Returns NULL otherwise, or if the member takes no time. */
char *member_explain_time(const struct part_field *member, const char *text);
/* Returns a phrase for an error message that says which values a numeric field accepts, such as "a
 * non-negative integer". */
const char *member_describe_number(const struct part_field *member);
/* Sets the relation of a comparison. Returns false unless the text is "=", "!=", "<" or ">". */
bool field_set_relation(const struct part_field *member, const char *text);

/* Checks that a comparison or operation has all its required fields. Call this after setting the
 * last field. */
[[nodiscard]] int part_finish(const struct part *part, struct failure *failure);

/* Returns ERROR_TOO_LARGE if the transaction has more comparisons and operations than a node would
 * decode. The node checks the exact limits; this only keeps endless input from filling the
 * memory. */
[[nodiscard]] int transaction_check_parts(const Raftkv__V1__TransactionRequest *transaction,
                                          struct failure *failure);
