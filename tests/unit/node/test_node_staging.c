/* What a node stages of what is streamed to it, without the member that decides who may. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>

#include <cmocka.h>

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "node/parts.h"
#include "store/fs/ballast.h"
#include "tests/support/fake_host.h"

enum { STREAM = 7, LEADER = 2, INDEX = 100, MIB = 1024 * 1024, DISK_SIZE = 3 * MIB };

static char directory[64];
static struct node *node;
static const uint64_t now = 1000;
static struct fake_host fake;
static unsigned acknowledged;

static void send_message(struct host *host, uint64_t to, bool urgent, uint8_t *data, size_t size) {
    (void)host;
    (void)urgent;
    (void)size;
    assert_int_equal(to, LEADER);
    acknowledged++;
    free(data);
}

/* Runs the only queued job, without its completion. */
static void run_job(void) {
    assert_true(fake_lane_run(&fake.lanes[LANE_BACKGROUND]));
    assert_null(fake.lanes[LANE_BACKGROUND].first);
}

/* A stream that has begun. */
static int setup(void **state) {
    (void)state;
    snprintf(directory, sizeof directory, "/tmp/raftkv-test-staging-XXXXXX");
    assert_non_null(mkdtemp(directory));
    node = xcalloc(1, sizeof *node);
    fake_host_init(&fake, &now, NULL, LANE_BIT(LANE_BACKGROUND));
    fake.base.send = send_message;
    node->host = &fake.base;
    node->storage = xcalloc(1, sizeof *node->storage);
    node->transfers = xcalloc(1, sizeof *node->transfers);
    node->transfers->node = node;
    node->transfers->state_path = directory;
    node->directory.ballast = ballast_open(directory); /* there is none */
    node->transfers->staging.number = STREAM;
    node->transfers->staging.from = LEADER;
    node->transfers->staging.header.index = INDEX;
    node->transfers->staging.header.term = 1;
    acknowledged = 0;
    return 0;
}

static int teardown(void **state) {
    (void)state;
    node->transfers->staging.job_under_way = false;
    staging_deinit(node);
    ballast_close(node->directory.ballast);
    free(node->transfers);
    free(node->storage);
    free(node);
    assert_int_equal(rmdir(directory), 0);
    return 0;
}

/* The first chunk of a state, with one record. */
static void make_chunk(bool last, struct buffer *ret) {
    Raftkv__V1__SnapshotChunk message = RAFTKV__V1__SNAPSHOT_CHUNK__INIT;
    Raftkv__V1__SnapshotRecord record = RAFTKV__V1__SNAPSHOT_RECORD__INIT, *pointer = &record;
    uint8_t key[] = {'k'};
    uint32_t checksum;
    uint8_t *data;
    size_t size;

    record.key = (ProtobufCBinaryData){.data = key, .len = sizeof key};
    record.create_revision = record.modify_revision = record.version = 1;
    message.index = INDEX;
    message.last = last;
    message.total_records = 1;
    message.total_bytes = sizeof key;
    message.n_records = 1;
    message.records = &pointer;
    data = pack(&message.base, 0, &size);
    checksum = htole32(crc32c(0, data, size));
    buffer_append(ret, data, size);
    buffer_append(ret, &checksum, sizeof checksum);
    free(data);
}

static void receive(uint64_t sequence, bool chunk_is_last, bool part_is_last) {
    Raftkv__V1__SnapshotPart part = RAFTKV__V1__SNAPSHOT_PART__INIT;
    struct buffer chunk = BUFFER_NULL;

    make_chunk(chunk_is_last, &chunk);
    part.stream = STREAM;
    part.index = INDEX;
    part.sequence = sequence;
    part.last = part_is_last;
    part.chunk = (ProtobufCBinaryData){.data = chunk.data, .len = chunk.size};
    staging_receive(node, LEADER, &part);
    free(part.chunk.data); /* unless it was taken */
}

static void a_state_of_one_chunk_is_staged(void **state) {
    (void)state;
    receive(1, true, true);
    run_job();
    assert_int_equal(node->transfers->staging.result, 0);
}

static void a_message_that_is_said_to_be_the_last_one_too_early_is_refused(void **state) {
    (void)state;
    receive(1, false, true);
    run_job();
    assert_int_equal(node->transfers->staging.result, -EBADMSG);
    assert_true(node->transfers->staging.failure.message[0]);
}

static void a_last_chunk_that_is_not_said_to_be_one_is_refused(void **state) {
    (void)state;
    receive(1, true, false);
    run_job();
    assert_int_equal(node->transfers->staging.result, -EBADMSG);
}

static void nothing_is_taken_behind_the_last_message(void **state) {
    (void)state;
    receive(1, true, true);
    receive(2, true, true);
    assert_int_equal(node->transfers->staging.received, 1);
    assert_int_equal(acknowledged, 1);
    run_job();
}

/* Stands in for the C library's function, on a disk that has room for DISK_SIZE of ballast. */
int fallocate64(int fd, int mode, off64_t offset, off64_t size) {
    (void)mode;
    errno = offset + size > DISK_SIZE ? ENOSPC : posix_fallocate(fd, offset, size);
    return errno == 0 ? 0 : -1;
}

static void a_discarded_state_refills_the_ballast_as_far_as_it_fits(void **state) {
    _cleanup_free_ char *path = xasprintf("%s/ballast", directory);

    (void)state;
    node->transfers->staging.ballast = DISK_SIZE + MIB;
    node->stopping = true;
    staging_advance(node);
    run_job();
    assert_int_equal(unlink(path), 0);
    assert_int_equal(ballast_size(node->directory.ballast), DISK_SIZE);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_state_of_one_chunk_is_staged, setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_message_that_is_said_to_be_the_last_one_too_early_is_refused, setup, teardown),
        cmocka_unit_test_setup_teardown(a_last_chunk_that_is_not_said_to_be_one_is_refused, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(nothing_is_taken_behind_the_last_message, setup, teardown),
        cmocka_unit_test_setup_teardown(a_discarded_state_refills_the_ballast_as_far_as_it_fits,
                                        setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
