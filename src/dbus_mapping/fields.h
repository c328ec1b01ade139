/* The fields of messages, by their descriptors, and what they are on D-Bus. */
#pragma once

#include <protobuf-c/protobuf-c.h>
#include <stdbool.h>
#include <stddef.h>

enum { ENUM_WORD_MAX = 32, EXTRA_ENTRY_MAX = 32, ITEM_EXTRAS = 2 };

#define ITEM_TYPES "ayayttt" /* of a KeyValue */

/* Of a WatchResponse, in the order in which the signal Changed has them; ends with NULL. */
extern const char *const changes_arguments[];

/* Fields of a Request that say which write of a session it is; ends with NULL. */
extern const char *const session_options[];

/* Messages with a shorter form. */
bool message_is_item(const ProtobufCMessageDescriptor *type);
bool message_is_choice(const ProtobufCMessageDescriptor *type);

/* The field of that name; NULL: there is none, or it is not among those that are allowed (NULL: all
 * are). */
const ProtobufCFieldDescriptor *field_find(const ProtobufCMessageDescriptor *type, const char *name,
                                           const char *const *allowed);
/*
 * The form of a KeyValue can't grow, as clients read it by its type. So the lease of the field
 * "item" is the entry "item_lease" (t), and those of the field "items", one of each, "items_leases"
 * (at). Where none has a lease there is no such entry. "value_size" works in the same way.
 */
void extra_entry_name(const ProtobufCFieldDescriptor *field, unsigned extra,
                      char ret[static EXTRA_ENTRY_MAX]);
/* That number in a KeyValue; `extra` is below ITEM_EXTRAS. */
uint64_t *item_extra(const ProtobufCMessage *item, unsigned extra);
/* The field to which the entry belongs; NULL: it is no such entry. */
const ProtobufCFieldDescriptor *field_find_by_extra_entry(const ProtobufCMessageDescriptor *type,
                                                          const char *name, unsigned *ret_extra);
/* Whether a value of that D-Bus type can stand in the field. */
bool field_takes(const ProtobufCFieldDescriptor *field, const char *type);
/* The D-Bus type of one of the field's values, as it is appended. */
const char *field_type(const ProtobufCFieldDescriptor *field);
/* Bytes in memory of one of its values. */
size_t field_size(const ProtobufCFieldDescriptor *field);
bool field_is_repeated(const ProtobufCFieldDescriptor *field);
bool field_is_one_of(const ProtobufCFieldDescriptor *field);

/* Where the field is in the message: its value, or the array of its values; and how many there are,
 * or for one of several fields which of them is set. */
void *field_value(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message);
size_t *field_count(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message);
int *field_case(const ProtobufCFieldDescriptor *field, const ProtobufCMessage *message);

/* The name of a value as a word: RELATION_NOT_EQUAL of the enum Relation is "not-equal". */
void enum_word(const ProtobufCEnumDescriptor *type, unsigned index, char ret[static ENUM_WORD_MAX]);

/* For messages to people, malloc'd: "previous (b), key (s or ay)"; "get, put". */
char *fields_describe(const ProtobufCMessageDescriptor *type, const char *const *allowed);
char *words_describe(const ProtobufCEnumDescriptor *type);
