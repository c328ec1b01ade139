/*
 * What was sent to a caller and may not have been read yet.
 *
 * dbus-daemon keeps the messages that a connection does not read, and stops to read from who sent
 * them when they come to 127 MiB: then the node would be cut off from everybody. So answers are
 * counted, and held back here when the caller's user has too many of them:
 *
 * 1. Each answer adds its size, a little more than it has, to what the caller may not have read.
 * 2. When that is more than a few answers the bus is asked how much of it waits
 *    (org.freedesktop.DBus.Debug.Stats.GetConnectionStats). The question is behind the answers, so
 *    what it tells is about all of them.
 * 3. While something waits the bus is asked again, ever more rarely, up to once a second.
 *
 * dbus-broker has no such question, and needs none: it cuts off who does not read, not who writes.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <systemd/sd-bus.h>

#include "api/dbus/core/shares.h"

struct unread {
    sd_bus *connection;
    struct shares *shares;
    struct share *share; /* of the caller's user */
    const char *name;    /* of the caller */
    size_t bytes;        /* that it may not have read */
    size_t later;        /* of them those that were sent after the question under way */
    sd_bus_slot *question;
    uint64_t ask_at; /* CLOCK_MONOTONIC, us; UINT64_MAX: not */
    uint64_t pause;  /* until the next question, us */
};

void unread_init(struct unread *unread, sd_bus *connection, struct shares *shares,
                 struct share *share, const char *name);
/* Whether an answer of that size can be sent now. */
bool unread_has_capacity(const struct unread *unread, size_t size);
/* Whether there is room for the refusal of a call: those who ignore many get no more. */
bool unread_can_refuse(const struct unread *unread);
/* An answer of that size, at most, was sent. */
void unread_add(struct unread *unread, size_t size);
/* Whether so little is left that the caller can be forgotten. */
bool unread_is_little(const struct unread *unread);
/* The user is known now. */
void unread_move(struct unread *unread, struct share *share);
/* Asks the bus when it is time. */
void unread_tick(struct unread *unread, uint64_t now);
/* The caller has left, or is forgotten. */
void unread_deinit(struct unread *unread);

/*
 * What was sent and is not read by anybody on the bus: by callers, those who listen to signals, and
 * those who monitor all messages. It can't be held back for all of them, so when the bus is about
 * to stop reading the node needs a new connection: what was sent stays with the old one.
 */
struct backlog {
    sd_bus *connection;
    size_t sent; /* bytes, since the bus was asked last */
    sd_bus_slot *question;
    bool is_full; /* this connection is of no use any more */
};

/* A message of that size was sent. */
void backlog_add(struct backlog *backlog, size_t size);
void backlog_deinit(struct backlog *backlog);
