/*
 * The first pages of a database say how long it is and where its root is. Both depend on how the
 * sorted keys fall into leaves, so the leaves are made twice, and never stored:
 *
 * 1. The keys go from the chunks to the sorter, whose file is their only copy on the disk.
 * 2. The database is written as in an export, but the full leaves of the keys are discarded. They
 *    leave a hole in the file.
 * 3. That file is read out. In place of the hole, the same leaves are made again. The sorter's file
 *    shrinks meanwhile, because the client may be saving the snapshot to the same disk.
 */
#include <sys/param.h>

#include "backup/etcd/appendix.h"
#include "base/check.h"
#include "offline/export/conversion.h"

enum { READ_SIZE = 1024 * 1024 };

struct etcd_stream {
    struct conversion conversion;
    struct backup_keys backup;
    struct snapshot_reader reader;
    struct backup_builder *appendix;
    uint64_t hole_start, hole_end;
    uint64_t offset; /* of the next byte to read */
};

static int add_shared(void *data, const struct snapshot_shared *record, struct failure *failure) {
    struct etcd_stream *stream = data;

    if (record->name.data[0] == SHARED_USER || record->name.data[0] == SHARED_ROLE)
        return failure_set(failure, ERROR_UNSUPPORTED, EXPORT_HAS_ACCOUNTS);
    return etcd_appendix_add(stream->appendix, record, failure)
               ?: conversion_add_shared(&stream->conversion, record, failure);
}

struct etcd_stream *etcd_stream_new(const struct backup_header *header, int keys_fd, int pages_fd,
                                    const struct backup_context *context) {
    struct etcd_stream *stream = xmalloc(sizeof *stream);

    *stream = (struct etcd_stream){
        .conversion = {.context = context,
                       .backup = &stream->backup,
                       .keys =
                           sorter_new_with_file(keys_fd, context->temporary, EXPORT_SORTER_MEMORY),
                       .writer.fd = pages_fd,
                       .accounts.context = context},
        .backup = {.context = context,
                   .shared = add_shared,
                   .data = stream,
                   .summary.header.snapshot = {.index = header->snapshot.index,
                                               .term = header->snapshot.term}},
        .appendix = backup_builder_new(pages_fd, header, context),
    };
    snapshot_reader_init(&stream->reader, header->snapshot.index);
    return stream;
}

struct etcd_stream *etcd_stream_free(struct etcd_stream *stream) {
    if (!stream)
        return NULL;
    conversion_deinit(&stream->conversion);
    backup_keys_deinit(&stream->backup);
    snapshot_reader_deinit(&stream->reader);
    backup_builder_free(stream->appendix);
    free(stream);
    return NULL;
}

int etcd_stream_add(struct etcd_stream *stream, struct bytes chunk, struct failure *failure) {
    _cleanup_(snapshot_chunk_deinit) struct snapshot_chunk decoded = {0};
    int r = 0;

    if (snapshot_reader_decode(&stream->reader, chunk.data, chunk.size, &decoded, failure) < 0)
        return ERROR_INVALID_ARGUMENT;
    snapshot_reader_accept(&stream->reader, &decoded);
    for (size_t i = 0; r == 0 && i < decoded.count; i++)
        r = conversion_add_key(&stream->conversion, &decoded.records[i], failure);
    return r ?: backup_keys_survey(&stream->backup, &decoded, failure);
}

static int skip_leaves(struct etcd_stream *stream, struct failure *failure) {
    _cleanup_(buffer_deinit) struct buffer discarded = BUFFER_NULL;
    struct bolt_writer *writer = &stream->conversion.writer;
    int r;

    stream->hole_start = bolt_writer_offset(writer);
    writer->diverted = &discarded;
    while ((r = conversion_write_keys(&stream->conversion, failure)) == 0)
        discarded.size = 0;
    writer->diverted = NULL;
    stream->hole_end = bolt_writer_offset(writer);
    return r == ERROR_NOT_FOUND ? 0 : r;
}

int etcd_stream_finish(struct etcd_stream *stream, struct failure *failure) {
    struct conversion *conversion = &stream->conversion;
    const int fd = conversion->writer.fd;
    int r = conversion_end_shared(conversion, failure);
    const uint64_t pages_before_keys = conversion->writer.data_pages;

    check(stream->reader.complete);
    if (r == 0)
        r = skip_leaves(stream, failure) ?: conversion_finish(conversion, failure);
    if (r == 0)
        r = etcd_appendix_write(stream->appendix, fd, &conversion->totals.size, failure);
    if (r != 0)
        return r;
    bolt_writer_deinit(&conversion->writer);
    conversion->writer = (struct bolt_writer){.fd = fd, .data_pages = pages_before_keys};
    conversion->revision = 0;
    return sorter_rewind(conversion->keys, failure);
}

uint64_t etcd_stream_size(const struct etcd_stream *stream) {
    return stream->conversion.totals.size;
}

static int remake_leaves(struct etcd_stream *stream, struct buffer *buffer,
                         struct failure *failure) {
    struct bolt_writer *writer = &stream->conversion.writer;
    int r = 0;

    buffer->size = 0;
    writer->diverted = buffer;
    while (r == 0 && buffer->size == 0)
        r = conversion_write_keys(&stream->conversion, failure);
    writer->diverted = NULL;
    check(r != ERROR_NOT_FOUND || bolt_writer_offset(writer) == stream->hole_end);
    return r == ERROR_NOT_FOUND ? 0 : r;
}

int etcd_stream_read(struct etcd_stream *stream, struct buffer *buffer, struct failure *failure) {
    const uint64_t offset = stream->offset;
    const uint64_t end =
        offset < stream->hole_start ? stream->hole_start : stream->conversion.totals.size;
    int r = offset >= stream->hole_start && offset < stream->hole_end
                ? remake_leaves(stream, buffer, failure)
                : bolt_read(stream->conversion.writer.fd, offset, MIN(end - offset, READ_SIZE),
                            buffer, failure);

    stream->offset += buffer->size;
    return r;
}
