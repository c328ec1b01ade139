/* The key that a member holds while it restarts or reboots. The first word of its value names the
 * holder. Users' copies of the script reboot-in-turn take the same key. */
#pragma once

#define TURN_KEY "reboot/turn"
