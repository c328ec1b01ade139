/*
 * local_admin: a certificate for root on a node from init or join. Root has none there, because
 * most commands can use D-Bus, but it has the CA's key. The commands that need TCP or another
 * member sign a certificate for the user admin with it. Its key never leaves the memory of the
 * process.
 */
#pragma once

#include "client/core/options.h"

/* Makes the command's TCP connections use such a certificate, if they need one and the CA can sign.
 */
void local_admin_enable(struct arguments *arguments);
/* Switches a command from D-Bus to TCP, if the cluster accepts the certificate as an
 * administrator's. */
void local_admin_leave_bus(struct arguments *arguments);
