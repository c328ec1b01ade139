#include "store/lsm/file/writer.h"

#include <sys/param.h>
#include <sys/random.h>

#include "base/check.h"
#include "store/lsm/file/filter.h"

enum {
    INDEX_ENTRIES_MIN = 32, /* keeps the root small with long keys */
    PAYLOADS_PER_PAGE = 2,
    PAGE_SHRINK_MAX = 8, /* headers take 3% of a page of 1 KiB */
};

void file_writer_init(struct file_writer *writer, struct pages *pages, enum file_kind kind,
                      uint64_t number, struct page_format format) {
    struct file *file = file_new(kind);

    file->number = number;
    if (getrandom(&file->tag, sizeof file->tag, GRND_NONBLOCK) < 0)
        file->tag = (uint32_t)number * 0x9e3779b9U;
    *writer = (struct file_writer){
        .pages = pages, .file = file, .format = format, .usual_page_size = format.page_size};
}

void file_writer_fit_pages(struct file_writer *writer, size_t payload_size) {
    size_t least = MAX(writer->usual_page_size / PAGE_SHRINK_MAX, PAGE_SIZE_MIN);

    check(writer->file->rows == 0);
    while (writer->format.page_size > least &&
           writer->format.page_size > PAYLOADS_PER_PAGE * payload_size)
        writer->format.page_size /= 2;
}

void file_writer_deinit(struct file_writer *writer) {
    if (!writer->file)
        return;
    pages_discard(writer->pages);
    file_unref(writer->file);
    block_builder_deinit(&writer->data);
    block_builder_deinit(&writer->index);
    block_builder_deinit(&writer->root);
    buffer_deinit(&writer->hashes);
    *writer = (struct file_writer){0};
}

static bool is_full(const struct block_builder *block, size_t more, size_t page_size) {
    return block->data.size + block->key_bytes + more >= page_size / 2;
}

/* Whether the block is at least 16 times as large as its last key. The index repeats that key, so
 * small blocks of long keys would double the file's size. */
static bool outweighs_key(const struct block_builder *block, size_t more) {
    return block->data.size + block->key_bytes + more >= 16 * block->last.key.bytes.size;
}

/* Writes the block, followed by `tail`, the end of its last payload. Passing `tail` separately
 * saves copying a large value into the builder. */
static int write_block(struct file_writer *writer, struct block_builder *block, struct bytes tail,
                       struct block_address *ret) {
    int r = pages_append(writer->pages, buffer_bytes(&block->data));

    *ret = (struct block_address){writer->offset, block->data.size + tail.size, block->count,
                                  block->key_bytes};
    writer->offset += ret->size;
    block_builder_reset(block);
    return r != 0 ? r : pages_append(writer->pages, tail);
}

/* Writes the block, and adds it to `parent` under the block's last key. */
static int write_child(struct file_writer *writer, struct block_builder *block, struct bytes tail,
                       struct block_builder *parent) {
    uint8_t encoded[BLOCK_ADDRESS_MAX];
    struct block_address address;
    size_t size;
    int r;

    if (block->count == 0)
        return 0;
    r = write_block(writer, block, tail, &address);
    size = block_address_encode(&address, encoded);
    block_builder_add(parent, &block->last.key, size);
    buffer_append(&parent->data, encoded, size);
    return r;
}

static int write_data(struct file_writer *writer, struct bytes tail) {
    /* Value files get larger index blocks. A scan may need few of the values but the whole index,
     * and reading a block costs at least a page. */
    size_t index_pages = writer->file->kind == FILE_VALUES ? 2 : 1;
    int r = write_child(writer, &writer->data, tail, &writer->index);

    if (r != 0 || writer->index.count < INDEX_ENTRIES_MIN ||
        !is_full(&writer->index, 0, index_pages * writer->usual_page_size))
        return r;
    return write_child(writer, &writer->index, (struct bytes){0}, &writer->root);
}

int file_writer_add(struct file_writer *writer, const struct row_key *key, struct bytes header,
                    struct bytes value) {
    int r = 0;

    if (writer->file->rows++ == 0) {
        saved_key_set(&writer->file->first, key);
        r = pages_create(writer->pages, writer->file, writer->format, writer->usual_page_size);
    } else {
        check(row_key_compare(&writer->data.last.key, key) < 0);
    }
    /* A large value gets its own block, so that reading its neighbours stays cheap. */
    if (r == 0 && value.size >= writer->format.page_size / 4)
        r = write_data(writer, (struct bytes){0});
    if (r != 0)
        return r;
    block_builder_add(&writer->data, key, header.size + value.size);
    buffer_append(&writer->data.data, header.data, header.size);
    if (is_full(&writer->data, value.size, writer->format.page_size) &&
        outweighs_key(&writer->data, value.size))
        return write_data(writer, value);
    buffer_append(&writer->data.data, value.data, value.size);
    return 0;
}

static void add_hash(struct buffer *hashes, uint32_t hash) {
    if (hashes->size == 0 ||
        memcmp(hashes->data + hashes->size - sizeof hash, &hash, sizeof hash) != 0)
        buffer_append(hashes, &hash, sizeof hash);
}

int file_writer_add_row(struct file_writer *writer, const struct row *row) {
    uint8_t header[ROW_HEADER_MAX];
    size_t size = row_encode_header(row, header);

    if (row->key.space <= SPACE_SHARED)
        add_hash(&writer->hashes, row_key_hash(&row->key));
    writer->file->weight += row_weight(row);
    return file_writer_add(writer, &row->key, (struct bytes){header, size}, row_inline_value(row));
}

static int write_filter(struct file_writer *writer) {
    const uint32_t *hashes = (const uint32_t *)writer->hashes.data;
    size_t count = writer->hashes.size / sizeof *hashes, lines = count / FILTER_KEYS_PER_LINE + 1;
    _cleanup_free_ uint8_t *filter = xcalloc(lines, FILTER_LINE_SIZE);

    for (size_t i = 0; i < count; i++)
        filter_add(filter + filter_line(hashes[i], lines) * FILTER_LINE_SIZE, hashes[i]);
    writer->file->filter_offset = writer->offset;
    writer->file->filter_lines = lines;
    return pages_append(writer->pages, (struct bytes){filter, lines * FILTER_LINE_SIZE});
}

int file_writer_finish(struct file_writer *writer) {
    const struct bytes no_tail = {0};
    int r = write_data(writer, no_tail);

    check(writer->file->rows > 0);
    saved_key_set(&writer->file->last, &writer->data.last.key);
    if (r == 0)
        r = write_child(writer, &writer->index, no_tail, &writer->root);
    if (r == 0)
        r = write_block(writer, &writer->root, no_tail, &writer->file->root);
    if (r == 0)
        r = write_filter(writer);
    return r != 0 ? r : pages_finish(writer->pages);
}
