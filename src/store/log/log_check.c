#include "store/log/log_check.h"

#include <errno.h>
#include <sys/param.h>

#include "base/limits.h"
#include "store/fs/checksum.h"
#include "store/fs/uncached.h"
#include "store/log/log_files.h"
#include "store/log/log_internal.h"

/* What Berkeley DB puts before each record, and before the header of a file. */
struct frame {
    uint32_t previous, length, checksum;
};

/* Returns the frame at the start of `data`, or all zeros if the data is too short. */
static struct frame frame_of(struct bytes data) {
    struct frame frame = {0};

    if (data.size >= sizeof frame)
        memcpy(&frame, data.data, sizeof frame);
    return frame;
}

/* Verifies the record at the start of `data`, and moves past it. */
static bool pass_record(struct log_check *check, struct bytes data) {
    const struct frame frame = frame_of(data);
    struct record record;

    if (frame.length <= sizeof frame || frame.length > data.size)
        return false;
    data = (struct bytes){data.data + sizeof frame, frame.length - sizeof frame};
    if ((frame.checksum ^ frame.previous ^ frame.length) !=
        store_checksum(NULL, data.data, (uint32_t)data.size))
        return false;
    if (check->position.offset > 0) {
        if (record_parse(data.data, data.size, check->position, &record) < 0 ||
            (check->sequence > 0 && record.sequence != check->sequence + 1))
            return false;
        check->sequence = record.sequence;
    }
    check->position.offset += frame.length;
    return true;
}

bool log_check_records(uint32_t file, struct bytes data) {
    struct log_check check = {.position.file = file};

    for (size_t done = 0; done < data.size; done = check.position.offset)
        if (!pass_record(&check, (struct bytes){data.data + done, data.size - done}))
            return false;
    return true;
}

/* Reads `size` bytes, or more if the first record is longer. */
static int read_records(const char *directory, struct position from, size_t size,
                        struct buffer *ret) {
    _cleanup_free_ char *path = log_file_path(directory, from.file);
    int r = store_read_uncached(path, from.offset, size, ret);
    size_t length = r == 0 ? frame_of(buffer_bytes(ret)).length : 0;

    if (length <= size || length > sizeof(struct frame) + LOG_RECORD_SIZE_MAX)
        return r;
    return store_read_uncached(path, from.offset, length, ret);
}

/* Whether the file's records really end at check->position. Zeros follow the last record of a file,
 * so only the next file can reveal whether records were lost. If the next file is damaged, its own
 * check reports that. */
static bool ends_here(const char *directory, const struct log_check *check) {
    _cleanup_(buffer_deinit) struct buffer data = BUFFER_NULL;
    struct log_check next = {.position = {check->position.file + 1, FIRST_OFFSET}};

    if (check->sequence == 0)
        return false;
    return read_records(directory, next.position, sizeof(struct frame), &data) < 0 ||
           !pass_record(&next, buffer_bytes(&data)) || next.sequence == check->sequence + 1;
}

ssize_t log_check_continue(const char *directory, struct log_check *check, struct position end,
                           size_t budget) {
    _cleanup_(buffer_deinit) struct buffer data = BUFFER_NULL;
    const struct position start = check->position;
    uint32_t limit = start.file < end.file ? UINT32_MAX : end.offset;
    int r;

    check->finished = start.file > end.file || limit <= MAX(start.offset, FIRST_OFFSET);
    if (check->finished)
        return 0;
    r = read_records(directory, start, MIN(budget, limit - start.offset), &data);
    if (r < 0)
        return r;
    for (size_t done = 0; check->position.offset < limit;
         done = check->position.offset - start.offset)
        if (!pass_record(check, (struct bytes){data.data + done, data.size - done}))
            break;
    /* Report damage only if this call has made no progress. Otherwise the next call examines the
     * record at which this call stopped. */
    if (check->position.offset == start.offset) {
        if (start.file == end.file || frame_of(buffer_bytes(&data)).length != 0 ||
            !ends_here(directory, check))
            return -EBADMSG;
        check->finished = true;
    }
    check->finished |= check->position.offset >= limit;
    return (ssize_t)data.size;
}
