/*
 * Remembers how many keys follow recent pages. A client that pages through one revision and wants a
 * total with each page, as Kubernetes does, would otherwise cause a quadratic number of reads.
 */
#pragma once

#include "kv/kv.h"

struct totals;

struct totals *totals_new(void);
struct totals *totals_free(struct totals *totals);
/* Records what follows a page that has a total. */
void totals_remember(struct totals *totals, const struct kv_list_options *options,
                     const struct kv_list *page);
/* The total of a list that starts right after a recorded page; 0 if it is not known. */
uint64_t totals_find(const struct totals *totals, const struct kv_list_options *options,
                     uint64_t revision);
