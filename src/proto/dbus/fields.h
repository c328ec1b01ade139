/* Access to the fields of protobuf messages through their descriptors, and their D-Bus types. */
#pragma once

#include <protobuf-c/protobuf-c.h>
#include <stddef.h>

enum { ENUM_WORD_MAX = 32, EXTRA_ENTRY_MAX = 32, ITEM_EXTRAS = 2 };

#define NAMES(...) ((const char *const[]){__VA_ARGS__, NULL})
/* NOLINTNEXTLINE(bugprone-macro-parentheses): the argument is declared */
#define FOREACH_NAME(name, names) for (const char *const *name = (names); name && *name; name++)

/* The fields of a WatchResponse that are arguments of the signal Changed. */
extern const char *const changes_arguments[];
/* The fields of a Request that identify a write within a session. */
extern const char *const session_options[];

/* The fields that Await returns, for each kind of result. Ends with a NULL list. */
extern const struct awaited_result {
    unsigned body;
    const char *const *fields;
} awaited_results[];

/* Describes a message that is sent as a D-Bus struct. No field can be added to such a struct,
 * because clients read it by its exact signature. */
struct tuple {
    const ProtobufCMessageDescriptor *message;
    const char *members, *type; /* the signature without and with parentheses */
    const char *const *fields;
};

/* Only for GetStatus. Elsewhere a MemberStatus is a dictionary. */
#define MEMBER_STATUS_TYPES "stsststtttbssssttstttta(stttut)a(stttut)"
extern const struct tuple member_status_tuple;

/* Returns the tuple for this type of message, or NULL if the type is not sent as a tuple. */
const struct tuple *tuple_of(const ProtobufCMessageDescriptor *type);
/* Whether every field of `type` is a message that belongs to a oneof. */
bool message_is_choice(const ProtobufCMessageDescriptor *type);
/* Allocates an empty message. */
ProtobufCMessage *message_new(const ProtobufCMessageDescriptor *type);
/* Returns the body of a request or response. `body` must be the field number of the body that is
 * set. */
ProtobufCMessage *message_body(const ProtobufCMessage *message, unsigned body);

bool names_contain(const char *const *names, const char *name);
/* Returns NULL if there is no such field, or if `allowed` is given and does not list it. */
const ProtobufCFieldDescriptor *field_find(const ProtobufCMessageDescriptor *type, const char *name,
                                           const char *const *allowed);
/* Returns the field at `path`, which must exist. A path is "name" or "parent.name". *ret_parent
 * becomes the field "parent", or NULL if the path has none. */
const ProtobufCFieldDescriptor *field_at_path(const ProtobufCMessageDescriptor *type,
                                              const char *path,
                                              const ProtobufCFieldDescriptor **ret_parent);

/*
 * Writes the name of an extra entry to `ret`. The lease and the value size of a KeyValue are not
 * part of its tuple, so they follow the tuple as extra entries of the dictionary. The field "item"
 * is followed by "item_lease" (t), and the repeated field "items" by "items_leases" (at). An entry
 * is omitted if all its values are 0. "value_size" works in the same way as "lease".
 */
void extra_entry_name(const ProtobufCFieldDescriptor *field, unsigned extra,
                      char ret[static EXTRA_ENTRY_MAX]);
/* Returns a pointer to the lease (`extra` 0) or the value size (`extra` 1) of a KeyValue. */
uint64_t *item_extra(const ProtobufCMessage *item, unsigned extra);
/* The field that an extra entry belongs to, or NULL if the name is not that of an extra entry. */
const ProtobufCFieldDescriptor *field_find_by_extra_entry(const ProtobufCMessageDescriptor *type,
                                                          const char *name, unsigned *ret_extra);

/* Whether the field accepts a value of this D-Bus type. */
bool field_takes(const ProtobufCFieldDescriptor *field, const char *type);
/* The D-Bus type with which a single value of the field is appended. */
const char *field_type(const ProtobufCFieldDescriptor *field);
/* The size of a single value in memory. */
size_t field_size(const ProtobufCFieldDescriptor *field);
bool field_is_item(const ProtobufCFieldDescriptor *field);
bool field_is_repeated(const ProtobufCFieldDescriptor *field);
bool field_is_one_of(const ProtobufCFieldDescriptor *field);
/* Whether the field is a tuple that may be absent. It is sent as an array of 0 or 1 tuples. */
bool field_is_optional_tuple(const ProtobufCFieldDescriptor *field);
bool field_is_array(const ProtobufCFieldDescriptor *field);

/* Pointers into the message: to the field's value or array, to the length of that array, and to the
 * number of the field that is set in a oneof. */
void *field_value(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message);
size_t *field_count(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message);
int *field_case(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message);

/* Writes the D-Bus string for the enum value at `index` to `ret`. For example, RELATION_NOT_EQUAL
 * of the enum Relation becomes "not-equal". */
void enum_word(const ProtobufCEnumDescriptor *type, unsigned index, char ret[static ENUM_WORD_MAX]);
/* Whether unknown numbers and strings of this enum are treated as its value 0. */
bool enum_has_fallback(const ProtobufCEnumDescriptor *type);

/* These list the fields of a message or the strings of an enum, for use in error messages. An
 * example is "previous (b), key (s or ay)". The caller frees the result. */
char *fields_describe(const ProtobufCMessageDescriptor *type, const char *const *allowed);
char *words_describe(const ProtobufCEnumDescriptor *type);
