/*
 * Scans JSON before json-c parses it, to bound the memory: json-c spends hundreds of bytes even on
 * an empty object.
 */
#include "api/rpc/json.h"
#include "api/rpc/limits.h"

static bool is_space(uint8_t byte) {
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

static int scan_structure(struct json_scanner *scanner, uint8_t byte, struct failure *failure) {
    bool opens = byte == '{' || byte == '[';

    /* json-c accepts names in single quotes, which could hide brackets from the limits. */
    if (byte == '\'')
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "JSON strings need double quotes.");
    scanner->in_string = byte == '"';
    scanner->depth += opens;
    scanner->depth -= byte == '}' || byte == ']';
    scanner->values += opens || byte == ',';
    if (scanner->depth > RPC_JSON_DEPTH_MAX)
        return failure_set(failure, ERROR_INVALID_ARGUMENT,
                           "The request is nested more than %d levels deep.", RPC_JSON_DEPTH_MAX);
    if (scanner->values > RPC_FIELDS_MAX)
        return failure_set(failure, ERROR_TOO_LARGE, "The request has more than %d values.",
                           RPC_FIELDS_MAX);
    return 0;
}

int json_scan(struct json_scanner *scanner, struct bytes *input, struct bytes *ret,
              struct failure *failure) {
    *ret = (struct bytes){0};
    while (input->size > 0 && is_space(input->data[0]))
        *input = (struct bytes){input->data + 1, input->size - 1};
    if (input->size > 0 && input->data[0] != '{')
        return failure_set(failure, ERROR_INVALID_ARGUMENT, "A request must be a JSON object.");
    while (scanner->position < input->size) {
        uint8_t byte = input->data[scanner->position++];
        int r;

        if (scanner->position > RPC_JSON_SIZE_MAX)
            return failure_set(failure, ERROR_TOO_LARGE, "The request is larger than %d bytes.",
                               RPC_JSON_SIZE_MAX);
        if (scanner->in_string) {
            scanner->in_string = scanner->escaped || byte != '"';
            scanner->escaped = !scanner->escaped && byte == '\\';
            continue;
        }
        r = scan_structure(scanner, byte, failure);
        if (r != 0)
            return r;
        if (scanner->depth > 0)
            continue;
        *ret = (struct bytes){input->data, scanner->position};
        *input = (struct bytes){input->data + ret->size, input->size - ret->size};
        *scanner = (struct json_scanner){0};
        break;
    }
    return 0;
}
