#include "api/dbus/core/shares.h"

#include <stdbool.h>

#include "base/limits.h"
#include "base/memory.h"

/* 0: there is no limit here. */
static const struct limit {
    const char *what;
    size_t of_user, of_all;
} limits[TAKEN_COUNT] = {
    [TAKEN_CALLS] = {"calls", BUS_USER_CALLS_MAX, BUS_CALLS_MAX},
    [TAKEN_BYTES] = {"bytes of arguments", BUS_USER_BYTES_MAX, BUS_BYTES_MAX},
    [TAKEN_SENDERS] = {"connections with calls", BUS_USER_SENDERS_MAX, 0}, /* sender_get() */
    [TAKEN_OPERATIONS] = {"operations", BUS_USER_OPERATIONS_MAX, 0},       /* the service */
    [TAKEN_LOOKS] = {"status calls", BUS_USER_OPEN_CALLS_MAX, BUS_OPEN_CALLS_MAX},
    [TAKEN_AWAITS] = {"Await calls", BUS_USER_OPEN_CALLS_MAX, BUS_OPEN_CALLS_MAX},
    [TAKEN_WATCHES] = {"watches", BUS_USER_WATCHES_MAX, BUS_WATCHES_MAX},
    [TAKEN_WATCH_BYTES] = {"bytes of watched keys", BUS_USER_WATCH_BYTES_MAX, BUS_WATCH_BYTES_MAX},
    [TAKEN_QUESTIONS] = {"polkit requests", BUS_USER_QUESTIONS_MAX, BUS_QUESTIONS_MAX},
    [TAKEN_DIALOGS] = {"authentications", BUS_USER_DIALOGS_MAX, BUS_DIALOGS_MAX},
    [TAKEN_HELD] = {"bytes of unread replies", BUS_USER_HELD_MAX, BUS_HELD_MAX},
};

static bool is_bytes(size_t what) {
    return what == TAKEN_BYTES || what == TAKEN_HELD || what == TAKEN_WATCH_BYTES;
}

/* A single large call has room for its bytes: the service refuses it with limits of its own. */
static bool has_room(const struct share *share, size_t what, size_t amount, size_t limit) {
    return limit == 0 || amount == 0 || share->taken.of[what] + amount <= limit ||
           (is_bytes(what) && share->taken.of[what] == 0);
}

int share_take(struct shares *shares, struct share *share, const struct amounts *amounts,
               struct failure *ret) {
    for (size_t i = 0; i < TAKEN_COUNT; i++) {
        const struct limit *limit = &limits[i];

        if (!has_room(share, i, amounts->of[i], limit->of_user))
            return failure_set(ret, ERROR_BUSY, "Too many %s; the limit for one user is %zu.",
                               limit->what, limit->of_user);
        if (!has_room(&shares->all, i, amounts->of[i], limit->of_all))
            return failure_set(ret, ERROR_BUSY,
                               "Too many %s; the limit for all users together is %zu.", limit->what,
                               limit->of_all);
    }
    for (size_t i = 0; i < TAKEN_COUNT; i++) {
        share->taken.of[i] += amounts->of[i];
        shares->all.taken.of[i] += amounts->of[i];
    }
    return 0;
}

void share_give_back(struct shares *shares, struct share *share, const struct amounts *amounts) {
    for (size_t i = 0; i < TAKEN_COUNT; i++) {
        share->taken.of[i] -= amounts->of[i];
        shares->all.taken.of[i] -= amounts->of[i];
    }
}

void share_change(struct shares *shares, struct share *share, enum taken what, size_t from,
                  size_t to) {
    share->taken.of[what] += to - from;
    shares->all.taken.of[what] += to - from;
}

struct share *share_hold(struct share *share) {
    share->holders++;
    return share;
}

struct share *share_of_user(struct shares *shares, uint32_t user) {
    struct share *share;

    LIST_FOREACH(share, &shares->users, entry)
    if (share->user == user)
        return share_hold(share);
    share = xcalloc(1, sizeof *share);
    share->user = user;
    LIST_INSERT_HEAD(&shares->users, share, entry);
    return share_hold(share);
}

void share_release(struct shares *shares, struct share *share) {
    if (--share->holders > 0 || share == &shares->unknown)
        return;
    LIST_REMOVE(share, entry);
    free(share);
}
