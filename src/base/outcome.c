#include "base/outcome.h"

/* The state machine returns these codes when it applies a write. A node may also return
 * InvalidArgument or TooLarge when it validates the request, but then the earlier attempts have
 * failed the same validation. */
bool error_ends_doubt(enum error_code code) {
    return code == ERROR_COMPARE_FAILED || code == ERROR_NOT_FOUND || code == ERROR_TOO_LARGE ||
           code == ERROR_INVALID_ARGUMENT || code == ERROR_ALREADY_EXISTS ||
           code == ERROR_COMPACTED;
}

bool error_denies_changes(enum error_code code) {
    return code == ERROR_NO_LEADER || code == ERROR_NOT_LEADER || code == ERROR_BUSY;
}

void failure_keep_doubt(struct failure *failure) {
    const enum error_code code = failure->code;
    bool admits_doubt = code == ERROR_TIMEOUT || code == ERROR_UNAVAILABLE ||
                        code == ERROR_INTERNAL || code == ERROR_SESSION_ENDED;

    if (admits_doubt && failure->outcome_unknown)
        return;
    failure_set(failure, admits_doubt ? code : ERROR_UNAVAILABLE,
                "The request was not confirmed, but may have succeeded; the last error was %s.",
                error_name(code));
    failure->outcome_unknown = true;
}
