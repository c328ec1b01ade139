/*
 * Who may call what.
 *
 * 1. The bus is asked which user the sender is, once for each sender.
 * 2. What anyone may call goes on then. Root and the daemon's own user may make every call.
 * 3. On the system bus polkit is asked about others (dbus/org.raftkv1.policy), one call of a sender
 *    after the other, first without a dialog: most answers come at once, and no question that waits
 *    for a person keeps them out.
 * 4. Where polkit wants an authentication, and the caller allows to ask for it, it is asked again
 *    and lets the person authenticate.
 */
#pragma once

#include "api/dbus/core/sender.h"

struct bus;

/*
 * Decides whether the sender may make this call, and calls call->decided(), at once or when the bus
 * and polkit have answered, with ERROR_PERMISSION_DENIED if not. Calls of one sender stay in their
 * order, but that those which anyone may make wait for nothing but to learn whose they are.
 */
void authorize(struct method_call *call);
/* Who that is for the service, which looks at his roles; once the user is known. */
struct asker authorize_asker(const struct sender *sender);
/* Asks the bus which user the sender is, if that is not known. */
void authorize_identify(struct sender *sender);
/* Polkit may be asked about more calls now. */
void authorize_waiting(struct bus *bus);
