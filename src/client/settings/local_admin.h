/*
 * local_admin: a certificate for root on a node from init or join. Root has none there, because
 * most commands can use D-Bus, but it has the CA's key. The commands that need TCP or another
 * member sign a certificate for the user admin with it. Its key never leaves the memory of the
 * process.
 */
#pragma once

#include "client/transport/login.h"

/* Makes TCP connections use such a certificate if the CA can sign, and trust what this node trusts.
 */
void local_admin_enable(struct login *login, const char *node);
