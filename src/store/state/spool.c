#include "store/state/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "store/fs/space.h"
#include "store/fs/sync.h"

struct written_block {
    struct block_address address;
    uint32_t checksum;
};

static struct block_address next_address(const struct spool *spool) {
    return (struct block_address){spool->file_size, spool->block.data.size, spool->block.count,
                                  spool->block.key_bytes};
}

static void clear_block(struct spool *spool) {
    block_builder_deinit(&spool->block);
    spool->block = (struct block_builder){0};
}

static int write_block(struct spool *spool) {
    const struct bytes data = buffer_bytes(&spool->block.data);
    const struct written_block written = {next_address(spool), crc32c(0, data.data, data.size)};
    _cleanup_close_ int fd = store_open(spool->path, O_WRONLY | O_CREAT, 0600);
    int r = fd < 0 ? -errno : store_write_at(fd, data.data, data.size, (off_t)spool->file_size);

    if (r != 0)
        return store_space_error(r);
    buffer_append(&spool->written, &written, sizeof written);
    spool->file_size += data.size;
    clear_block(spool);
    return 0;
}

int spool_add(struct spool *spool, const struct row *row) {
    struct block_builder *block = &spool->block;
    const struct bytes value = row_inline_value(row);
    uint8_t header[ROW_HEADER_MAX];
    size_t size = row_encode_header(row, header);

    block_builder_add(block, &row->key, size + value.size);
    buffer_append(&block->data, header, size);
    buffer_append(&block->data, value.data, value.size);
    spool->weight += row_weight(row);
    return block->data.size + block->key_bytes >= spool->block_size ? write_block(spool) : 0;
}

static int visit_block(struct block *block, spool_visit visit, void *data) {
    int r = block_decode(block) ? 0 : -EIO;

    for (size_t i = 0; r == 0 && i < block->address.count; i++) {
        const struct row_key key = block_key(block, i);
        struct row row;

        r = row_decode(&key, block_payload(block, i), &row) ? visit(data, &row) : -EIO;
    }
    return r;
}

static int read_block(int fd, const struct written_block *written, struct block *block) {
    size_t size = written->address.size;
    ssize_t n = store_read_at(fd, block->data, size, (off_t)written->address.offset);

    if (n < 0)
        return (int)n;
    return (size_t)n == size && crc32c(0, block->data, size) == written->checksum ? 0 : -EIO;
}

static int drain_file(struct spool *spool, spool_visit visit, void *data) {
    const struct written_block *written = (const struct written_block *)spool->written.data;
    _cleanup_close_ int fd = open(spool->path, O_RDONLY | O_CLOEXEC);
    int r = fd < 0 ? -errno : 0;

    for (size_t i = 0; r == 0 && i < spool->written.size / sizeof *written; i++) {
        struct block *block = block_new(0, &written[i].address);

        r = read_block(fd, &written[i], block) ?: visit_block(block, visit, data);
        block_unref(block);
    }
    if (r == 0 && unlink(spool->path) < 0)
        r = -errno;
    return r;
}

int spool_drain(struct spool *spool, spool_visit visit, void *data) {
    int r = spool->file_size > 0 ? drain_file(spool, visit, data) : 0;

    if (r == 0 && spool->block.count > 0) {
        const struct block_address address = next_address(spool);
        struct block *block = block_new(0, &address);

        memcpy(block->data, spool->block.data.data, address.size);
        r = visit_block(block, visit, data);
        block_unref(block);
    }
    clear_block(spool);
    spool->written.size = spool->file_size = spool->weight = 0;
    return r;
}

void spool_deinit(struct spool *spool) {
    free(TAKE(spool->path));
    clear_block(spool);
    buffer_deinit(&spool->written);
}
