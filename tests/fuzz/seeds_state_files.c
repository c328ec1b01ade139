/* Seeds of the target state_files. */
#include "base/limits.h"
#include "fuzz.h"
#include "seeds.h"
#include "store/lsm/file/block.h"
#include "store/lsm/manifest.h"

static const struct row_key key = {SPACE_KEYS, {(const uint8_t *)"key", 3}, ROW_CURRENT};

static void add_file(struct file_list *list, enum file_kind kind) {
    struct file *file = file_new(kind);

    file->filter_lines = 1;
    file->root = (struct block_address){.size = 40, .count = 1};
    saved_key_set(&file->first, &key);
    saved_key_set(&file->last, &key);
    file_list_append(list, file);
    file_unref(file);
}

static void write_manifest(void) {
    const char *directory = fuzz_directory();
    struct layout *layout = layout_new();
    _cleanup_free_ uint8_t *data = NULL;
    size_t size;

    layout->header.protocol = PROTOCOL_MAX;
    for (size_t i = 0; i < 2; i++)
        add_file(&layout_insert_run(layout, i)->files, FILE_KEYS);
    add_file(&layout->history, FILE_HISTORY);
    add_file(&layout->values, FILE_VALUES);
    check(manifest_write(directory, layout) == 0);
    data = fuzz_read_file(directory, MANIFEST_NAME, &size);
    write_with("state_files", "\1", 1, data + sizeof(uint32_t), size - sizeof(uint32_t));
    layout_unref(layout);
}

static void write_block(void) {
    _cleanup_(block_builder_deinit) struct block_builder builder = {0};
    uint8_t start[1 + BLOCK_ADDRESS_MAX] = {0}, header[ROW_HEADER_MAX];
    struct block_address address;

    for (uint64_t i = 0; i < 3; i++) {
        struct row row = {.key = key, .value_id = i % 2, .deleted = i == 2};
        size_t size;

        row.record =
            (struct state_record){.create_revision = 2, .modify_revision = 5, .version = 2};
        size = row_encode_header(&row, header);
        block_builder_add(&builder, &row.key, size);
        buffer_append(&builder.data, header, size);
    }
    address = (struct block_address){0, builder.data.size, builder.count, builder.key_bytes};
    write_with("state_files", start, 1 + block_address_encode(&address, start + 1),
               builder.data.data, builder.data.size);
}

void seeds_of_state_files(void) {
    write_manifest();
    write_block();
}
