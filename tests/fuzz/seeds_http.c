/* Seeds of the targets http, grpc_client and rpc_message. */
#include "base/memory.h"
#include "seeds.h"

#define LITERAL(text) text, sizeof(text) - 1
#define TRANSACTION "\x0a\x07\x10\x02\x1a\x01k\x30\x05\x12\x04\x22\x02\x1a\x00"
/* TRANSACTION in gzip's format, as an uncompressed block, after gRPC's prefix. */
#define GZIP_TRANSACTION \
    "\1\0\0\0\46\37\213\10\0\0\0\0\0\4\3\1\17\0\360\377" TRANSACTION "\366\64\171\45\17\0\0\0"

enum { DATA = 0, HEADERS = 1, RST_STREAM = 3, SETTINGS = 4, END_STREAM = 1, END_HEADERS = 4 };

static void add_frame(struct buffer *to, uint8_t type, uint8_t flags, uint8_t stream,
                      const char *payload, size_t size) {
    const uint8_t header[] = {0, 0, (uint8_t)size, type, flags, 0, 0, 0, stream};

    buffer_append(to, header, sizeof header);
    buffer_append(to, payload, size);
}

/* POST, http, an authority, the path, the content type and a timeout, in HPACK. */
#define GRPC_HEADERS(path) \
    "\x83\x86\1\1t\4\2" path "\17\20\20application/grpc\0\14grpc-timeout\0025S"
#define GZIP_HEADER "\0\15grpc-encoding\4gzip"

static void http2(void) {
    _cleanup_(buffer_deinit) struct buffer seed = BUFFER_NULL;

    buffer_append(&seed, LITERAL("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"));
    add_frame(&seed, SETTINGS, 0, 0, LITERAL("\0\4\0\0\0\x20"));
    add_frame(&seed, HEADERS, END_HEADERS, 1, LITERAL(GRPC_HEADERS("/b")));
    add_frame(&seed, HEADERS, END_HEADERS, 3, LITERAL(GRPC_HEADERS("/u")));
    add_frame(&seed, DATA, 0, 1, LITERAL("\0\0\0\0\17" TRANSACTION "\0\0\0\0\17" TRANSACTION));
    add_frame(&seed, DATA, END_STREAM, 3, LITERAL("\0\0\0\0\17" TRANSACTION));
    add_frame(&seed, HEADERS, END_HEADERS | END_STREAM, 5, LITERAL("\x82\x86\1\1t\4\6/p?a=b"));
    add_frame(&seed, HEADERS, END_HEADERS, 7, LITERAL(GRPC_HEADERS("/u") GZIP_HEADER));
    add_frame(&seed, DATA, END_STREAM, 7, LITERAL(GZIP_TRANSACTION));
    add_frame(&seed, HEADERS, END_HEADERS, 9, LITERAL(GRPC_HEADERS("/b") GZIP_HEADER));
    add_frame(&seed, DATA, 0, 9, LITERAL(GZIP_TRANSACTION GZIP_TRANSACTION));
    add_frame(&seed, RST_STREAM, 0, 1, LITERAL("\0\0\0\10"));
    write_with("http", LITERAL("\x11"), seed.data, seed.size);
}

static void grpc_responses(void) {
    _cleanup_(buffer_deinit) struct buffer seed = BUFFER_NULL;

    add_frame(&seed, SETTINGS, 0, 0, LITERAL(""));
    for (uint8_t stream = 1; stream <= 3; stream += 2) {
        add_frame(&seed, HEADERS, END_HEADERS, stream, LITERAL("\x88"));
        add_frame(&seed, DATA, 0, stream, LITERAL("\0\0\0\0\17" TRANSACTION));
        add_frame(&seed, HEADERS, END_HEADERS | END_STREAM, stream,
                  LITERAL("\0\13grpc-status\0010\0\14grpc-message\2no"));
    }
    add_frame(&seed, RST_STREAM, 0, 3, LITERAL("\0\0\0\7"));
    write_with("grpc_client", LITERAL("\x11"), seed.data, seed.size);
    write_with("grpc_client", LITERAL("\0"), seed.data, seed.size);
}

void seeds_of_http(void) {
    grpc_responses();
    http2();
    write_seed(
        "http",
        LITERAL("\x10HEAD http://t/p?c&a=b HTTP/1.1\r\nUpgrade: h2c\r\nConnection: upgrade\r\n\r\n"
                "POST /v3/u HTTP/1.0\r\nContent-Length: 2\r\n\r\n{}"));
    write_seed(
        "http",
        LITERAL("\x10POST /v3beta/b HTTP/1.1\r\nExpect: 100-continue\r\nGrpc-Timeout: 1m\r\n"
                "Transfer-Encoding: chunked\r\n\r\n3\r\n{}{\r\n1\r\n}\r\n0\r\na: b\r\n\r\n"));
    write_seed("http", LITERAL("\x10OPTIONS * HTTP/1.1\r\n\r\nOPTIONS /p HTTP/1.1\r\n\r\n\r\n"
                               "POST /v3/u HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"
                               "2 ;a=b\r\n{}\r\n0\r\n\r\nOPTIONS /v3/u HTTP/1.0\nA: b\n\n"));
    write_seed("rpc_message", LITERAL(TRANSACTION));
    write_seed(
        "rpc_message",
        LITERAL(
            "{\"compare\":[{\"target\":\"MOD\",\"key\":\"YQ==\",\"modRevision\":\"-5\"}],"
            "\"success\":[{\"request_range\":{\"limit\":1e3,\"sort_order\":2,\"keys_only\":true}},"
            "{\"request_txn\":{\"failure\":null,\"x\":\"\\\"\"}}]}"));
}
