/*
 * origin: whether an accepted connection comes from a host that its certificate names, by etcd's
 * rule. The connection passes if the certificate lists its address, if its address resolves to a
 * listed host name, or if a listed host name resolves to its address. Names are looked up in the
 * background.
 */
#pragma once

#include "net/connection.h"

struct origin_check;

/* Starts to check the connection. Returns NULL if it passes without a lookup. Otherwise done() is
 * called once, but never from within this function, and the check is then freed. There is no time
 * limit. */
struct origin_check *origin_check_start(const struct connection *connection,
                                        void (*done)(void *data, bool passed), void *data);
/* Cancels a check, so that done() is not called. Accepts NULL, and returns NULL. */
struct origin_check *origin_check_cancel(struct origin_check *origin);
