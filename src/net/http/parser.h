/*
 * parser: the library that parses HTTP/1 requests. That is llhttp, or its unmaintained predecessor
 * http-parser on systems that lack llhttp. The two have the same callbacks, and the same names for
 * the members of their parsers. This file hides what differs.
 */
#pragma once

#include "base/memory.h"

#ifndef USE_HTTP_PARSER
#include <llhttp.h>

typedef llhttp_t request_parser;
typedef llhttp_settings_t request_callbacks;

static inline void parser_init(request_parser *parser, const request_callbacks *callbacks) {
    llhttp_init(parser, HTTP_REQUEST, callbacks);
    llhttp_set_lenient_version(parser, true); /* the server checks the version itself */
}

/* Parses input, which must not be empty. Returns NULL, or a static description of the error. */
static inline const char *parser_feed(request_parser *parser, const request_callbacks *,
                                      struct bytes input) {
    if (llhttp_execute(parser, (const char *)input.data, input.size) == HPE_OK)
        return NULL;
    return llhttp_get_error_reason(parser);
}

static inline const char *parser_method(const request_parser *parser) {
    return llhttp_method_name(parser->method);
}

static inline uint64_t parser_content_length(const request_parser *parser) {
    return parser->flags & F_CONTENT_LENGTH ? parser->content_length : 0;
}

static inline bool parser_keeps_alive(const request_parser *parser) {
    return llhttp_should_keep_alive(parser);
}
#else
#include <http_parser.h>

typedef http_parser request_parser;
typedef http_parser_settings request_callbacks;

static inline void parser_init(request_parser *parser, const request_callbacks *) {
    http_parser_init(parser, HTTP_REQUEST);
}

static inline const char *parser_feed(request_parser *parser, const request_callbacks *callbacks,
                                      struct bytes input) {
    http_parser_execute(parser, callbacks, (const char *)input.data, input.size);
    if (HTTP_PARSER_ERRNO(parser) == HPE_OK)
        return NULL;
    return http_errno_description(HTTP_PARSER_ERRNO(parser));
}

static inline const char *parser_method(const request_parser *parser) {
    return http_method_str(parser->method);
}

static inline uint64_t parser_content_length(const request_parser *parser) {
    return parser->flags & F_CONTENTLENGTH ? parser->content_length : 0;
}

static inline bool parser_keeps_alive(const request_parser *parser) {
    return http_should_keep_alive(parser);
}
#endif
