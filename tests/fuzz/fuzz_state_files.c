/*
 * The manifest of a state and the blocks of its sorted files, with damage that their checksums have
 * missed. A manifest and a row that are accepted can be written and read again.
 *
 * Input: 1 byte (odd: a manifest), the manifest without its checksum, or a block's address and
 * data.
 */
#include <endian.h>
#include <errno.h>

#include "base/crc32c.h"
#include "fuzz.h"
#include "store/lsm/file/block.h"
#include "store/lsm/manifest.h"

/* A valid block's keys may need more memory than libFuzzer allows, so skip blocks above this. */
enum { KEY_BYTES_MAX = 1024 * 1024 };

static void take_manifest(struct input input) {
    _cleanup_(buffer_deinit) struct buffer file = BUFFER_NULL;
    uint32_t checksum = htole32(crc32c(0, input.data, input.size));
    const char *directory = fuzz_directory();
    struct layout *layout, *again;
    int r;

    buffer_append(&file, &checksum, sizeof checksum);
    buffer_append(&file, input.data, input.size);
    fuzz_write_file(directory, MANIFEST_NAME, file.data, file.size);
    r = manifest_read(directory, &layout);
    check(r == 0 || r == -EBADMSG || r == -EPROTONOSUPPORT);
    if (r < 0)
        return;
    fuzz_trace("a manifest with %zu runs", layout->run_count);
    check(manifest_write(directory, layout) == 0 && manifest_read(directory, &again) == 0);
    check(again->run_count == layout->run_count && again->values.count == layout->values.count &&
          again->header.applied_index == layout->header.applied_index);
    layout_unref(layout);
    layout_unref(again);
}

static void take_row(struct row_key key, struct bytes payload) {
    _cleanup_(buffer_deinit) struct buffer encoded = BUFFER_NULL;
    uint8_t header[ROW_HEADER_MAX];
    struct row row, again;

    if (!row_decode(&key, payload, &row))
        return;
    fuzz_trace("a row in space %u", key.space);
    buffer_append(&encoded, header, row_encode_header(&row, header));
    buffer_append(&encoded, row_inline_value(&row).data, row_inline_value(&row).size);
    check(row_decode(&key, buffer_bytes(&encoded), &again));
    check(again.deleted == row.deleted && again.value_id == row.value_id &&
          bytes_compare(row_inline_value(&again), row_inline_value(&row)) == 0);
}

static void take_block(struct bytes rest) {
    struct block_address address;
    struct block *block;

    if (!block_address_decode(&rest, &address) || address.size > rest.size ||
        address.key_bytes > KEY_BYTES_MAX)
        return;
    block = block_new(1, &address);
    memcpy(block->data, rest.data, address.size);
    if (block_decode(block))
        for (size_t i = 0; i < address.count; i++) {
            struct row_key key = block_key(block, i);

            check(block_search(block, &key) <= address.count);
            take_row(key, block_payload(block, i));
        }
    block_unref(block);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct input input = {data, size};

    if (take_byte(&input) % 2)
        take_manifest(input);
    else
        take_block((struct bytes){input.data, input.size});
    return 0;
}
