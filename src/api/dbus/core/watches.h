/*
 * The watches of one connection. Each is an object below /org/raftkv1/watch.
 *
 * 1. The method Watch creates the object. It is idle, so that the caller can subscribe first.
 * 2. Start starts the watch, and returns the revision after which changes are reported.
 * 3. Changes are signals to the caller only. The service holds them back while the caller has too
 *    much unread data.
 * 4. The watch ends with Stop, with the caller's connection, or with the signal Ended.
 */
#pragma once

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
    size_t unchecked;      /* bytes sent since the bus began refusing to report what is unread */
    struct asker asker;    /* known before the first watch is started */
    struct unread *unread; /* also has the connection's bus, name and share */
    struct backlog *backlog;
    struct watcher *watcher; /* NULL until the first watch is started */
    bool waits;              /* the service is holding back changes */
};

void bus_watches_init(struct bus_watches *watches, struct service *service, struct unread *unread,
                      struct backlog *backlog);
/* Creates an idle watch, and takes ownership of `request`. `number` must be unique, and becomes
 * part of the object's path. Returns ERROR_BUSY if the user has too many watches. */
[[nodiscard]] int bus_watches_add(struct bus_watches *watches, uint64_t number,
                                  Raftkv__V1__Request *request, bool as_text,
                                  struct failure *failure);
/* Returns NULL if there is no such watch. */
struct bus_watch *bus_watches_find(const struct bus_watches *watches, uint64_t number);
/* Starts the watch. `call` is a call of Start or StartNumbered, and is answered after the service's
 * first response. Returns ERROR_INVALID_ARGUMENT if the watch was already started. */
[[nodiscard]] int bus_watch_start(struct bus_watches *watches, struct bus_watch *watch,
                                  sd_bus_message *call, struct failure *failure);
/* Returns how many signals the watch has sent. The bus may have dropped some of them. */
uint64_t bus_watch_signal_count(const struct bus_watch *watch);
/* Requests a progress mark. On success, takes ownership of *request. `call` is answered after the
 * mark has been sent. */
[[nodiscard]] int bus_watch_request_progress(struct bus_watches *watches, struct bus_watch *watch,
                                             Raftkv__V1__Request **request, sd_bus_message *call,
                                             struct failure *failure);
/* Ends and frees the watch. Returns the revision up to which all changes were sent, or 0. */
uint64_t bus_watch_stop(struct bus_watches *watches, struct bus_watch *watch);
/* Resumes held-back watches once the caller has read enough. Ends the watches if too much was sent
 * while the bus refused to report unread bytes. */
void bus_watches_go_on(struct bus_watches *watches);
/* Reports the end of all started watches, before the node leaves the bus. */
void bus_watches_end(struct bus_watches *watches);
/* Frees the watches without sending anything. */
void bus_watches_deinit(struct bus_watches *watches);
