/* What to tell the user about a member whose newest protocol is below PROTOCOL_MIN. Change both
 * texts when the minimum rises. */
#pragma once

#define OLD_RELEASE_NAME "a release before 0.11.0"
#define OLD_RELEASE_REMEDY \
    "upgrade all members to 0.12.0 first, or stop all members and upgrade them together"
