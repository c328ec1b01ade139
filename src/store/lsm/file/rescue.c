#include "store/lsm/file/rescue.h"

#include "store/lsm/file/filter.h"
#include "store/lsm/file/reader.h"

struct rescue {
    struct raw_pages *raw;
    const char *directory;
    const struct file *file;
    rescue_visit_gap visit;
    void *data;
    struct block_builder all, readable; /* indexes of the data blocks, with and without the gaps */
    uint64_t rows;                      /* in the readable blocks */
    bool has_gap, lacks_index;
};

/* Returns NULL if the block is damaged. */
static struct block *read_block(const struct rescue *rescue, const struct block_address *address) {
    struct block *block = block_new(rescue->file->number, address);
    size_t size = raw_pages_read(rescue->raw, rescue->directory, rescue->file, address->offset,
                                 block->data, address->size);

    return size == address->size && block_decode(block) ? block : block_unref(block);
}

/* ---- the new indexes ---- */

static void add_address(struct block_builder *index, const struct row_key *last,
                        const struct block_address *address) {
    uint8_t encoded[BLOCK_ADDRESS_MAX];
    size_t size = block_address_encode(address, encoded);

    block_builder_add(index, last, size);
    buffer_append(&index->data, encoded, size);
}

static void add_block(struct rescue *rescue, const struct row_key *last,
                      const struct block_address *address) {
    add_address(&rescue->all, last, address);
    add_address(&rescue->readable, last, address);
    rescue->rows += address->count;
}

static void add_gap(struct rescue *rescue, const struct row_key *last) {
    const struct block_address nowhere = {.offset = RAW_PAGES_NOWHERE, .size = 4, .count = 1};
    bool at_start = rescue->all.count == 0;

    rescue->visit(rescue->data, at_start ? &rescue->file->first.key : &rescue->all.last.key,
                  at_start, last);
    add_address(&rescue->all, last, &nowhere);
    rescue->has_gap = true;
}

static struct block_address store_block(struct raw_pages *raw, const struct block_builder *block) {
    return (struct block_address){raw_pages_add(raw, buffer_bytes(&block->data)), block->data.size,
                                  block->count, block->key_bytes};
}

/* Stores the index block in `raw`, with a root block that lists only that block. Returns the
 * address of the root. */
static struct block_address store_index(struct raw_pages *raw, const struct block_builder *index) {
    _cleanup_(block_builder_deinit) struct block_builder root = {0};
    const struct block_address address = store_block(raw, index);

    add_address(&root, &index->last.key, &address);
    return store_block(raw, &root);
}

/* ---- without an index ---- */

struct parser {
    struct bytes rest;
    struct buffer bytes; /* of `key` */
    struct row_key key;
    bool starts_block; /* the key shares no prefix with the previous key */
};

static bool parse_entry(struct parser *parser) {
    struct stored_entry entry;

    if (!stored_entry_take(&parser->rest, &entry) || entry.shared > parser->bytes.size ||
        entry.shared + entry.suffix.size > UINT16_MAX)
        return false;
    parser->bytes.size = entry.shared;
    buffer_append(&parser->bytes, entry.suffix.data, entry.suffix.size);
    parser->key =
        (struct row_key){(uint8_t)entry.space, buffer_bytes(&parser->bytes), entry.number};
    parser->starts_block = entry.shared == 0;
    return true;
}

/*
 * Finds the data blocks between two offsets, up to the first damaged page or the row `last`. The
 * keys of rows ascend. An index block between the data blocks can be recognized because it only
 * repeats keys that came before.
 */
static void parse_stretch(struct rescue *rescue, uint64_t offset, uint64_t end,
                          const struct row_key *last) {
    _cleanup_free_ uint8_t *data = xmalloc(end - offset + 1);
    size_t size =
        raw_pages_read(rescue->raw, rescue->directory, rescue->file, offset, data, end - offset);
    _cleanup_(saved_key_deinit) struct saved_key latest = {0};
    struct parser parser = {.rest = {data, size}};
    struct block_address block = {0};
    bool reached = false;

    for (size_t at = 0; !reached && parse_entry(&parser); at = size - parser.rest.size) {
        bool is_row = row_key_compare(&parser.key, &latest.key) > 0;

        if (block.count > 0 && (!is_row || parser.starts_block)) {
            add_block(rescue, &latest.key, &block);
            block = (struct block_address){0};
        }
        if (!is_row)
            continue;
        if (block.count++ == 0)
            block.offset = offset + at;
        block.size += size - parser.rest.size - at;
        block.key_bytes += parser.key.bytes.size;
        saved_key_set(&latest, &parser.key);
        /* Compare the number of rows too, because the manifest's last key may be only a bound. */
        reached = row_key_compare(&parser.key, last) >= 0 ||
                  rescue->rows + block.count == rescue->file->rows;
    }
    if (block.count > 0)
        add_block(rescue, &latest.key, &block);
    if (!reached)
        add_gap(rescue, last);
    buffer_deinit(&parser.bytes);
}

/* ---- with an index ---- */

/* Walks a block and the blocks below it, and returns the offset at which the block ends. `start` is
 * the offset at which the blocks that it lists begin. */
static uint64_t walk_block(struct rescue *rescue, size_t level, const struct block_address *address,
                           const struct row_key *last, uint64_t start) {
    struct block *block = read_block(rescue, address);
    uint64_t end = address->offset + address->size;

    if (!block && level == LEVEL_DATA) {
        parse_stretch(rescue, address->offset, end, last);
    } else if (!block) {
        rescue->lacks_index = true;
        parse_stretch(rescue, start, address->offset, last);
    } else if (level == LEVEL_DATA) {
        add_block(rescue, last, address);
    }
    for (size_t i = 0; block && level != LEVEL_DATA && i < address->count; i++) {
        const struct row_key key = block_key(block, i);
        struct bytes payload = block_payload(block, i);
        struct block_address child;

        if (block_address_decode(&payload, &child) && child.offset >= start)
            start = walk_block(rescue, level + 1, &child, &key, start);
        else
            add_gap(rescue, &key);
    }
    block_unref(block);
    return end;
}

/* Replaces a damaged filter with one that excludes no key. */
static void rescue_filter(const struct rescue *rescue, struct file *file) {
    size_t size = file->filter_lines * FILTER_LINE_SIZE;
    _cleanup_free_ uint8_t *filter = xmalloc(size);

    if (raw_pages_read(rescue->raw, rescue->directory, file, file->filter_offset, filter, size) ==
        size)
        return;
    memset(filter, 0xff, FILTER_LINE_SIZE);
    file->filter_offset = raw_pages_add(rescue->raw, (struct bytes){filter, FILTER_LINE_SIZE});
    file->filter_lines = 1;
}

static struct file *readable_variant(const struct rescue *rescue) {
    struct file *variant = file_new(rescue->file->kind);

    variant->number = rescue->file->number;
    variant->tag = rescue->file->tag;
    variant->root = store_index(rescue->raw, &rescue->readable);
    saved_key_set(&variant->first, &rescue->file->first.key);
    saved_key_set(&variant->last, &rescue->readable.last.key);
    return variant;
}

struct file *file_rescue(struct raw_pages *raw, const char *directory, struct file *file,
                         rescue_visit_gap visit, void *data) {
    struct rescue rescue = {
        .raw = raw, .directory = directory, .file = file, .visit = visit, .data = data};
    struct file *readable = NULL;

    walk_block(&rescue, LEVEL_ROOT, &file->root, &file->last.key, 0);
    rescue_filter(&rescue, file);
    if (rescue.has_gap || rescue.lacks_index)
        file->root = store_index(raw, &rescue.all);
    if (!rescue.has_gap)
        readable = file_ref(file);
    else if (rescue.readable.count > 0)
        readable = readable_variant(&rescue);
    block_builder_deinit(&rescue.all);
    block_builder_deinit(&rescue.readable);
    return readable;
}
