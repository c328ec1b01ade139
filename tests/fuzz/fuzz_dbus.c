/*
 * Fuzzes how a node reads D-Bus calls, and how raftkvctl reads replies and signals. A refused call
 * must get a reason. An accepted call must also be a valid message over TCP, because a follower
 * would forward it that way.
 *
 * Input: 1 byte (enum bus_input), 1 byte (the method), the values (bus_values.h).
 */
#include "bus_values.h"
#include "messages.h"
#include "proto/dbus/fields.h"
#include "proto/requests.h"
#include "seeds.h"
#include "service/core/validate.h"
#include "service/feature_list.h"

static const ProtobufCMessageDescriptor *type_of_body(const ProtobufCMessage *message,
                                                      unsigned body) {
    return protobuf_c_message_descriptor_get_field(message->descriptor, body)->descriptor;
}

static void seal(sd_bus_message *message) {
    check(sd_bus_message_seal(message, 1, 0) >= 0 && sd_bus_message_rewind(message, true) >= 0);
}

static void take_call(sd_bus_message *message, const struct mapped_method *method,
                      struct input *input) {
    Raftkv__V1__Request *request = (void *)message_new(&raftkv__v1__request__descriptor);
    _cleanup_free_ char *signature = mapping_argument_signature(method);
    struct failure failure = {0};
    int r;

    bus_values_append(message, input, signature, type_of_body(&request->base, method->body),
                      method->arguments);
    seal(message);
    r = mapping_read_request(message, method, request, &failure);
    if (r == 0) {
        check(sd_bus_message_at_end(message, true) > 0);
        fuzz_check_message(&request->base);
        r = validate_request(features_find_handler(request->body_case), request, &failure);
    }
    fuzz_trace("%s: %d %s", method->name, r, failure.message);
    check(r == 0 || (r == (int)failure.code && failure.message[0]));
    raftkv__v1__request__free_unpacked(request, NULL);
}

static int read_reply(sd_bus_message *message, const struct mapped_method *method,
                      struct input *input, Raftkv__V1__Response *response) {
    _cleanup_free_ char *signature = mapping_result_signature(method);

    bus_values_append(message, input, signature,
                      type_of_body(&response->base, request_kind(method->body)->answer),
                      method->body == RAFTKV__V1__REQUEST__BODY_STATUS && method->read
                          ? NAMES("members")
                          : method->results);
    seal(message);
    return mapping_read_response(message, method, response);
}

static int read_awaited(sd_bus_message *message, struct input *input,
                        Raftkv__V1__Response *response) {
    const struct awaited_result *kind = awaited_results;

    while (kind[1].fields && take_byte(input) % 2)
        kind++;
    bus_values_append(message, input, "a{sv}", type_of_body(&response->base, kind->body), NULL);
    seal(message);
    return mapping_read_awaited(message, response);
}

static int read_changes(sd_bus_message *message, struct input *input,
                        Raftkv__V1__Response *response) {
    response->body_case = RAFTKV__V1__RESPONSE__BODY_WATCH;
    response->watch = (void *)message_new(&raftkv__v1__watch_response__descriptor);
    bus_values_append(message, input, "aa{sv}tb", response->watch->base.descriptor,
                      changes_arguments);
    seal(message);
    return mapping_read_changes(message, response->watch);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    _cleanup_(sd_bus_message_unrefp) sd_bus_message *message = bus_values_new_message();
    struct input input = {data, size};
    enum bus_input kind = take_byte(&input) % BUS_INPUTS;
    const struct mapped_method *method = mapped_methods;
    Raftkv__V1__Response *response;
    int r;

    for (unsigned skipped = take_byte(&input); skipped > 0; skipped--)
        method = method[1].name ? method + 1 : mapped_methods;
    if (kind == BUS_CALL) {
        take_call(message, method, &input);
        return 0;
    }
    response = (void *)message_new(&raftkv__v1__response__descriptor);
    r = kind == BUS_REPLY     ? read_reply(message, method, &input, response)
        : kind == BUS_AWAITED ? read_awaited(message, &input, response)
                              : read_changes(message, &input, response);
    if (r >= 0)
        fuzz_check_message(&response->base);
    raftkv__v1__response__free_unpacked(response, NULL);
    return 0;
}
