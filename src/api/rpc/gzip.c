#include "api/rpc/gzip.h"

#include <endian.h>
#define ZLIB_CONST
#include <zlib.h>

#include "base/check.h"

size_t gzip_inflated_size(struct bytes data) {
    uint32_t size;

    if (data.size < sizeof size)
        return 0;
    memcpy(&size, data.data + data.size - sizeof size, sizeof size);
    return le32toh(size);
}

bool gzip_inflate(struct bytes data, uint8_t *to) {
    enum { GZIP_ONLY = 16 };
    z_stream stream = {
        .next_in = data.data,
        .avail_in = (uInt)data.size,
        .next_out = to,
        .avail_out = (uInt)gzip_inflated_size(data),
    };
    int r;

    check(inflateInit2(&stream, GZIP_ONLY + MAX_WBITS) == Z_OK);
    r = inflate(&stream, Z_FINISH);
    inflateEnd(&stream);
    return r == Z_STREAM_END && stream.avail_in == 0 && stream.avail_out == 0;
}
