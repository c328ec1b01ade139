#include "net/http/framing.h"

#include <ctype.h>

void framing_begin_body(struct framing *framing, uint64_t size) {
    framing->data_left = size;
}

void framing_begin_chunks(struct framing *framing) {
    framing->is_chunked = true;
    framing->part = FRAMING_CHUNK_SIZE;
}

void framing_begin_chunk(struct framing *framing, uint64_t size) {
    framing->data_left = size;
    framing->part = size > 0 ? FRAMING_CHUNK_END : FRAMING_FIELD_NAME;
}

static bool is_token_character(uint8_t byte) {
    return byte > ' ' && byte < 127 && (isalnum(byte) || strchr("!#$%&'*+-.^_`|~", byte));
}

/* Checks one byte other than CR and LF. Returns what is wrong with it, or NULL. */
static const char *check_character(struct framing *framing, uint8_t byte) {
    switch (framing->part) {
    case FRAMING_FIELD_NAME:
        if (byte == ':' && framing->in_line)
            framing->part = FRAMING_FIELD_VALUE;
        else if (!is_token_character(byte))
            return "a header name contains white space or another invalid character";
        return NULL;
    case FRAMING_CHUNK_SIZE:
    case FRAMING_CHUNK_SIZE_END:
        if (byte == ';')
            framing->part = FRAMING_CHUNK_EXTENSION;
        else if (byte == ' ')
            framing->part = FRAMING_CHUNK_SIZE_END;
        else if (!isxdigit(byte) || framing->part == FRAMING_CHUNK_SIZE_END)
            return "a chunk size is not a hexadecimal number";
        return NULL;
    case FRAMING_CHUNK_EXTENSION:
        return byte < ' ' && byte != '\t' ? "a chunk extension contains a control character" : NULL;
    case FRAMING_CHUNK_END:
        return "a chunk is longer than its size";
    default:
        return NULL;
    }
}

static const char *end_line(struct framing *framing) {
    bool precedes_request = framing->part == FRAMING_REQUEST_LINE && !framing->in_line;

    if (!framing->after_cr && framing->is_chunked)
        return "a line of a chunked body does not end with CRLF";
    if (framing->part == FRAMING_FIELD_NAME && framing->in_line)
        return "a header has no colon";
    if (!precedes_request) {
        framing->has_bare_lf |= !framing->after_cr;
        framing->part =
            framing->part == FRAMING_CHUNK_END ? FRAMING_CHUNK_SIZE : FRAMING_FIELD_NAME;
    }
    framing->in_line = framing->after_cr = false;
    return NULL;
}

static const char *check_byte(struct framing *framing, uint8_t byte) {
    const char *error;

    if (byte == '\n')
        return end_line(framing);
    if (framing->after_cr)
        return "CR is not followed by LF";
    if (byte == '\r') {
        framing->after_cr = true;
        return NULL;
    }
    error = check_character(framing, byte);
    framing->in_line = true;
    return error;
}

/* Whether the last byte was white space or an extension after the size of a chunk. */
static bool is_after_chunk_size(const struct framing *framing) {
    return !framing->after_cr &&
           (framing->part == FRAMING_CHUNK_SIZE_END || framing->part == FRAMING_CHUNK_EXTENSION);
}

static bool is_bare_lf(const struct framing *framing, uint8_t byte) {
    return byte == '\n' && !framing->after_cr;
}

static struct bytes consume(struct bytes *input, size_t size) {
    struct bytes piece = {input->data, size};

    *input = (struct bytes){input->data + size, input->size - size};
    return piece;
}

const char *framing_take(struct framing *framing, struct bytes *input, struct bytes *ret) {
    size_t size = 0;
    bool omits_last = false;

    if (framing->data_left > 0) {
        *ret = consume(input, input->size < framing->data_left ? input->size : framing->data_left);
        framing->data_left -= ret->size;
        return NULL;
    }
    if (is_bare_lf(framing, input->data[0])) {
        consume(input, 1);
        *ret = text_bytes("\r\n");
        return end_line(framing);
    }
    while (size < input->size && !omits_last && !is_bare_lf(framing, input->data[size])) {
        uint8_t byte = input->data[size++];
        const char *error = check_byte(framing, byte);

        if (error)
            return error;
        if (byte == '\n')
            break;
        omits_last = is_after_chunk_size(framing);
    }
    *ret = consume(input, size);
    if (omits_last)
        ret->size--;
    return NULL;
}
