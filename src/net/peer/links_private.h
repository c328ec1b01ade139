/* What the files of the links share among themselves. */
#pragma once

#include <sys/queue.h>

#include "base/complaints.h"
#include "net/peer/link_in.h"
#include "net/peer/link_out.h"
#include "net/peer/links.h"
#include "net/listen.h"
#include "net/network.h"

struct links {
    struct network network;
    struct listener listener;
    struct links_handler handler;
    LIST_HEAD(, link_out) outgoing;
    LIST_HEAD(, link_in) incoming;
    LIST_HEAD(, inquiry) inquiries;
    LIST_HEAD(, kept_part) kept_parts;        /* see resume.h */
    LIST_HEAD(, slow_address) slow_addresses; /* the newest first */
    size_t incoming_count; /* those that are being closed included */
    size_t incoming_max;   /* of open connections, refused ones included */
    size_t assembling;     /* bytes of messages that are not whole yet */
    struct complaints complaints;
    uint64_t epoch;  /* the last one that an outgoing link was given */
    uint64_t chance; /* state of links_random() */
    void (*closed)(void *data);
    void *closed_data;
};

uint64_t links_random(struct links *links);
/* The address that the member's own link says; NULL: it has none. */
const char *links_said_address(const struct links *links, uint64_t member_id);
/* A link of this member was admitted: replaces an older one, and is answered by dialling back. */
void links_incoming_up(struct links *links, struct link_in *link);
void links_incoming_gone(struct links *links, uint64_t member_id);
void links_note_alive(const struct links *links, uint64_t member_id);
/* NULL unless the member's link has missed a ping. */
struct link_in *links_find_silent_incoming(const struct links *links, uint64_t member_id);
/* A dial has shown that the member is not merely paused, so a silent link from it is dead. */
void links_close_silent_incoming(struct links *links, uint64_t member_id);
/* The link to that member may date from an earlier certificate, so it has to be verified anew. */
void links_incoming_distrusted(struct links *links, uint64_t member_id);
