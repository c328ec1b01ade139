/*
 * What one connection watches: each watch is an object of its own below /org/raftkv1/watch.
 *
 * 1. The method Watch makes the object. Nothing is watched yet, so that the caller can listen to
 * the object's signals before there are any.
 * 2. Start begins the watch, and is answered with the revision from which on changes are seen.
 * 3. Changes are signals to the caller alone. While it has not read what was sent before, the
 * service keeps back what follows.
 * 4. The watch ends with Stop, with the caller's connection, or with the signal Ended, which says
 * why.
 */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>
#include <systemd/sd-bus.h>

#include "base/error.h"
#include "api/dbus/core/unread.h"
#include "proto/unpack.h"
#include "service/watch/watcher.h"

#define WATCH_INTERFACE "org.raftkv1.Watch"
#define WATCHES_PATH "/org/raftkv1/watch"

struct bus_watch;

struct bus_watches {
    LIST_HEAD(, bus_watch) list;
    struct service *service;
    struct service_client *client;
    uint64_t sent;         /* bytes of changes */
    struct asker asker;    /* known before the first watch is started */
    struct unread *unread; /* of the connection, whose bus, name and share are there */
    struct backlog *backlog;
    struct watcher *watcher; /* of the service; NULL: none was started */
    bool waits;              /* the service was told that the connection takes no more */
};

void bus_watches_init(struct bus_watches *watches, struct service *service, struct unread *unread,
                      struct backlog *backlog);
/* Takes over a request to watch; the number is in the path of its object, and no other watch has
 * it. ERROR_BUSY with the failure: its user has too many. */
int bus_watches_add(struct bus_watches *watches, uint64_t number, Raftkv__V1__Request *request,
                    struct failure *failure);
/* NULL: there is none of this number. */
struct bus_watch *bus_watches_find(const struct bus_watches *watches, uint64_t number);
/* Begins it; the call gets its answer when the service has given the first one. ERROR_BUSY with the
 * failure: it was begun before. */
int bus_watch_start(struct bus_watches *watches, struct bus_watch *watch, sd_bus_message *call,
                    struct failure *failure);
/* Takes over the request on success. The call is answered after the progress mark. */
int bus_watch_request_progress(struct bus_watches *watches, struct bus_watch *watch,
                               Raftkv__V1__Request **request, sd_bus_message *call,
                               struct failure *failure);
/* Ends and frees it. Returns the revision up to which everything was sent; 0: nothing was. */
uint64_t bus_watch_stop(struct bus_watches *watches, struct bus_watch *watch);
/* Goes on where the connection has read enough. */
void bus_watches_go_on(struct bus_watches *watches);
/* Tells the connection that all have ended, as this node leaves the bus. */
void bus_watches_end(struct bus_watches *watches);
/* The connection has left the bus, or everything was told that is to be told. */
void bus_watches_deinit(struct bus_watches *watches);
