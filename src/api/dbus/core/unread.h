/*
 * Counts the bytes that were sent to a caller and may still be unread.
 *
 * The bus queues the messages that a connection does not read, up to a limit. dbus-daemon then
 * stops reading from their sender, which would cut the node off from all callers. dbus-broker
 * silently drops the sender's signals to all connections of the slow reader's user. So replies and
 * the signals of watches are counted, and held back while too many are unread:
 *
 * 1. Each message adds an upper bound of its size to the caller's count.
 * 2. Above a threshold, the node queries how much is still queued for the caller (bus_stats.h). The
 *    query is sent after the messages, so its result covers all of them.
 * 3. While data remains queued, the query is repeated at growing intervals of up to a second.
 *
 * If the bus refuses the query about one caller, the node surveys all callers with one query. If it
 * refuses that too, the counts are reset, and the node goes back to asking about single callers.
 *
 * The limit of dbus-daemon is 127 MiB of the node's messages. That of dbus-broker is about a third
 * of the 512 MiB that the receiving Unix user may have queued. The bus policy allows both queries.
 * If the bus refuses both, the node cannot tell whether signals are lost. It then ends a
 * connection's watches after about 8 MiB, with an error that lets the client resume them.
 *
 * The node could instead send the caller a Ping, to learn whether it has read its messages. That
 * would work on both buses, but many callers never answer one: a program that only makes blocking
 * calls with sd-bus or libdbus does not dispatch incoming calls. On dbus-daemon, each unanswered
 * Ping would also use one of the 128 pending replies that the node needs for polkit.
 *
 * The node cannot hold back broadcast signals, or the copies that go to a bus monitor. If those
 * pile up on dbus-daemon, the node reconnects.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <systemd/sd-bus.h>

#include "api/dbus/core/shares.h"

/* The state of the survey, the query that covers all callers at once. Zero-initialise it. */
struct survey {
    LIST_HEAD(, unread) callers;
    bool is_used;    /* the survey is used instead of queries about single callers */
    bool is_refused; /* the bus answers neither kind of query, so the counts mean nothing */
    sd_bus_slot *question;
    uint64_t not_before; /* the earliest time for the next query; CLOCK_MONOTONIC, us */
};

void survey_deinit(struct survey *survey);

struct unread {
    sd_bus *connection;
    struct survey *survey;
    struct shares *shares;
    struct share *share; /* of the caller's user */
    const char *name;    /* of the caller */
    size_t bytes;        /* possibly unread */
    size_t later;        /* the part of `bytes` that was sent after the pending query */
    size_t surveyed;     /* the queued bytes; set only while a survey's reply is being read */
    sd_bus_slot *question;
    uint64_t ask_at; /* CLOCK_MONOTONIC, us; UINT64_MAX if none is scheduled */
    uint64_t pause;  /* between queries, us */
    LIST_ENTRY(unread) entry;
};

void unread_init(struct unread *unread, sd_bus *connection, struct survey *survey,
                 struct shares *shares, struct share *share, const char *name);
/* Whether a reply of this size can be sent now. */
bool unread_has_capacity(const struct unread *unread, size_t size);
/* Whether a refusal can be sent. A caller that leaves too many refusals unread gets no more. */
bool unread_can_refuse(const struct unread *unread);
/* Counts a sent reply of at most this size. */
void unread_add(struct unread *unread, size_t size);
/* Whether so little is unread that the caller's record can be dropped. */
bool unread_is_little(const struct unread *unread);
/* Moves the count to another share, once the caller's user is known. */
void unread_move(struct unread *unread, struct share *share);
/* Sends the next query if it is due. */
void unread_tick(struct unread *unread, uint64_t now);
void unread_deinit(struct unread *unread);

/*
 * Tracks how much of the node's output the bus still has queued for any recipient: callers,
 * subscribers to signals, and monitors. The node cannot hold back all of these messages, and
 * dbus-daemon stops reading from a sender that has too many queued. So the node reconnects before
 * that happens, and the queued messages stay charged to the old connection. With dbus-broker the
 * node need not reconnect, because the broker disconnects slow subscribers and monitors.
 */
struct backlog {
    sd_bus *connection;
    /* The node's name on the bus. It is stored because sd_bus_get_unique_name() would block while
     * the bus hangs. */
    const char *name;
    size_t sent; /* bytes since the last query */
    sd_bus_slot *question;
    bool is_full; /* the node must reconnect */
};

/* Counts a sent message of this size. */
void backlog_add(struct backlog *backlog, size_t size);
void backlog_deinit(struct backlog *backlog);
