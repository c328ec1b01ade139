#include "api/dbus/core/errors.h"

#include "base/memory.h"
#include "base/released_phrases.h"
#include "proto/dbus/text.h"
#include "proto/dbus/mapping.h"

#define ERROR_PREFIX "org.raftkv1.Error."

static int answer(sd_bus_message *call, enum error_code code, const char *message,
                  bool outcome_unknown, sd_bus_message **ret) {
    _cleanup_free_ char *name = xasprintf("%s%s", ERROR_PREFIX, error_name(code));
    _cleanup_free_ char *clean = text_clean(message);
    _cleanup_free_ char *whole = xasprintf("%s%s", clean, outcome_unknown ? BUS_OUTCOME_UNKNOWN : "");

    return sd_bus_message_new_method_error(call, ret, &SD_BUS_ERROR_MAKE_CONST(name, whole));
}

int failure_answer(sd_bus_message *call, const struct failure *failure, sd_bus_message **ret) {
    return answer(call, failure->code, failure->message, failure->outcome_unknown, ret);
}

int error_answer(sd_bus_message *call, const Raftkv__V1__Error *error, sd_bus_message **ret) {
    return answer(call, (enum error_code)error->code, error->message, error->outcome_unknown, ret);
}

int error_append(sd_bus_message *message, const Raftkv__V1__Error *error) {
    _cleanup_free_ char *name =
        xasprintf("%s%s", ERROR_PREFIX, error_name((enum error_code)error->code));
    _cleanup_free_ char *clean = text_clean(error->message);

    return sd_bus_message_append(message, "ss", name, clean);
}
