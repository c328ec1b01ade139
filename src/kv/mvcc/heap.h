/* The items of a sorted page as a binary heap, with the item that sorts last at index 0. */
#pragma once

#include "kv/mvcc/list.h"

/* Whether `a` comes before `b` in the list. */
bool sorts_before(const struct kv_list_options *options, const struct kv_item *a,
                  const struct kv_item *b);
/* Adds items[count - 1] to the heap of the items before it. */
void heap_push(const struct kv_list_options *options, struct kv_item *items, size_t count);
/* Moves the top to items[count - 1], and leaves a heap of the items before it. */
void heap_pop(const struct kv_list_options *options, struct kv_item *items, size_t count);
