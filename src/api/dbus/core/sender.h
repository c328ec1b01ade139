/*
 * The D-Bus connections that call us, with their calls under way and the user behind them.
 *
 * The calls of one sender stay in order.
 */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>
#include <systemd/sd-bus.h>

#include "base/limits.h"
#include "api/dbus/core/polkit.h"
#include "api/dbus/core/shares.h"
#include "api/dbus/core/unread.h"
#include "api/dbus/core/watches.h"
#include "proto/dbus/mapping.h"
#include "service/core/clients.h"

struct bus;
struct call;
struct method;
struct sender;

/* Who may call a method, and with which others its calls have their places. */
enum method_kind {
    METHOD_USUAL,     /* authorize() decides */
    METHOD_OPERATION, /* likewise; it may take long */
    METHOD_LOOK,      /* anyone may: it tells what is so, soon, and writes nothing */
    METHOD_AWAIT,     /* anyone may: it tells what will be, which may take long */
};

struct method_call {
    struct bus *bus;
    struct sender *sender;
    sd_bus_message *message;
    const struct method *method;
    enum method_kind kind;
    enum bus_permission permission; /* of the method; the request may need more */
    bool writes;
    Raftkv__V1__Request *request; /* until it is handed to the service */
    struct call *handle;          /* of the service, from then on */
    size_t bytes;                 /* of the request */
    struct share *share;          /* where it has its places; NULL: it has none */
    size_t permitted;             /* by polkit, of the actions that the request takes */
    bool dialog;                  /* polkit has to let a person authenticate for it */
    /* Told once whether it may go on, or why not. */
    void (*decided)(struct method_call *call, const struct failure *refused);
    bool waits;             /* until the caller has read other answers, */
    sd_bus_message *answer; /* with this one, or to be executed again when it is NULL */
    size_t answer_size;
    size_t held; /* bytes that it takes from the share for the answer */
    TAILQ_ENTRY(method_call) entry;
};

TAILQ_HEAD(method_calls, method_call);
TAILQ_HEAD(sender_list, sender);

/* The recently active ones first. */
struct senders {
    struct sender_list list;
    size_t count;
};

struct sender {
    struct bus *bus;
    char *name; /* unique name, ":1.7" */
    struct method_calls calls;
    size_t calls_count;               /* of those that have their places */
    size_t bytes;                     /* of their arguments */
    struct share *share;              /* of its user */
    uint64_t backups[BACKUPS_MAX];    /* tokens of those that it reads; 0: none */
    bool user_known;                  /* whether `user` is valid */
    uint32_t user;                    /* user id, as the bus saw it when the connection was made */
    sd_bus_slot *query;               /* about its user; under way when not NULL */
    struct polkit_question *question; /* about its first call that waits */
    struct unread unread;
    struct flow flow;
    struct service_client client;
    struct asker latest;     /* only for the list of clients */
    uint64_t received, sent; /* bytes of arguments and of results */
    size_t held;             /* bytes of answers that wait until it has read others */
    struct bus_watches watches;
    TAILQ_ENTRY(sender) entry;
};

void senders_init(struct senders *senders);
/*
 * The sender of that name, made where it was not known yet. When BUS_SENDERS_MAX are known the one
 * without calls, backups and unread answers that was idle for longest is forgotten; NULL when all
 * have some.
 */
struct sender *sender_get(struct bus *bus, const char *name);
/* Forgets a sender that left the bus, and cancels its calls and backups. Does nothing for one that
 * is not known. */
void sender_gone(struct bus *bus, const char *name);
/* Forgets all and cancels their calls, after telling them that their watches have ended. */
void senders_deinit(struct senders *senders);

/* Asks the bus what callers have not read; senders_deadline(): when it wants to be called again
 * (CLOCK_MONOTONIC, us). */
void senders_tick(struct senders *senders);
uint64_t senders_deadline(const struct senders *senders);

/* What is watched goes on, where senders have read. */
void senders_go_on(struct senders *senders);

/* The sender's user is known now: its calls take their places from that user's share. Those for
 * which there are none are decided on; none may have begun. */
void sender_identify(struct sender *sender, uint32_t user);
/* Gives a call its places, or says which there are none of (ERROR_BUSY). */
int method_call_enter(struct method_call *call, struct failure *ret);
/* Takes the call from its sender and frees it, without an answer. What was begun goes on. */
void method_call_free(struct method_call *call);

/* Backups that the sender reads: those that the node has given up meanwhile make room for others.
 */
void sender_reads_backup(struct sender *sender, uint64_t token);
void sender_ends_backup(struct sender *sender, uint64_t token);
