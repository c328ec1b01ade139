/* The key that a member holds while it restarts or reboots. The first word of its value names the
 * holder. */
#pragma once

#define TURN_KEY "reboot/turn"
