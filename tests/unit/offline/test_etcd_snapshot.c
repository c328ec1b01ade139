/* Database files that a real etcd does not readily produce. tests/etcd/test_snapshot_files.py tests
 * the files of a real etcd. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#include "../../support/etcd_sample.h"
#include "backup/backup_source.h"
#include "backup/format/bcrypt_password.h"
#include "backup/format/shared_name.h"

/* The four leaves of the bucket "key" take five pages. */
enum {
    FIRST_LEAF = 2 * SAMPLE_PAGE_SIZE,
    BRANCH_PAGE = 7,
    BRANCH = BRANCH_PAGE * SAMPLE_PAGE_SIZE
};

struct reading {
    int fd;
    struct backup_source source;
    struct failure failure;
    char warnings[4096];
    Raftkv__V1__AccessRole *app_role;
    Raftkv__V1__StoredUser *app_user;
    bool is_open;
};

static void reading_deinit(struct reading *reading) {
    backup_source_close(&reading->source);
    close(reading->fd);
    if (reading->app_role)
        raftkv__v1__access_role__free_unpacked(reading->app_role, NULL);
    if (reading->app_user)
        raftkv__v1__stored_user__free_unpacked(reading->app_user, NULL);
}

static void note_warning(void *data, const char *sentence) {
    struct reading *reading = data;
    size_t used = strlen(reading->warnings);

    snprintf(reading->warnings + used, sizeof reading->warnings - used, "%s\n", sentence);
}

static int note_record(void *data, const struct snapshot_shared *record, struct failure *failure) {
    struct reading *reading = data;
    const struct bytes content = record->data;

    (void)failure;
    reading->is_open |= record->name.data[0] == SHARED_OPEN;
    if (bytes_compare(shared_key_of(record->name), (struct bytes){(const uint8_t *)"app", 3}) != 0)
        return 0;
    if (record->name.data[0] == SHARED_ROLE)
        reading->app_role = raftkv__v1__access_role__unpack(NULL, content.size, content.data);
    if (record->name.data[0] == SHARED_USER)
        reading->app_user = raftkv__v1__stored_user__unpack(NULL, content.size, content.data);
    return 0;
}

/* Reads the buffer as a database of etcd, and frees the buffer. */
static int read_file(struct reading *reading, struct buffer file, bool converts) {
    const struct backup_source_options options = {
        .context = {.warn = note_warning, .data = reading}, .keep_etcd_file = !converts};
    int r;

    *reading = (struct reading){.fd = memfd_create("db", MFD_CLOEXEC)};
    assert_int_equal(pwrite(reading->fd, file.data, file.size, 0), file.size);
    buffer_deinit(&file);
    r = backup_source_open_fd(&reading->source, reading->fd, (struct bytes){0}, &options,
                              &reading->failure);
    if (r != 0 || !converts)
        return r;
    reading->source.keys.shared = note_record;
    reading->source.keys.data = reading;
    return backup_keys_verify(&reading->source.keys, &reading->failure);
}

static int read_sample(struct reading *reading, struct etcd_sample sample) {
    return read_file(reading, etcd_sample_write(&sample), true);
}

static void assert_next(struct reading *reading, const char *key, uint64_t modified,
                        uint64_t version, uint64_t lease, size_t size) {
    const struct snapshot_record *item;

    assert_int_equal(backup_keys_next(&reading->source.keys, &item, &reading->failure), 0);
    assert_int_equal(item->key_size, strlen(key));
    assert_memory_equal(item->key, key, item->key_size);
    assert_int_equal(item->record.modify_revision, modified);
    assert_int_equal(item->record.version, version);
    assert_int_equal(item->record.lease, lease);
    assert_int_equal(item->record.value_size, size);
}

static void the_latest_versions_are_read_from_a_file_of_3_7(void **state) {
    _cleanup_(reading_deinit) struct reading reading;
    const struct backup_summary *summary = &reading.source.keys.summary;

    (void)state;
    assert_int_equal(read_sample(&reading, (struct etcd_sample){.storage_version = "3.7.0"}), 0);
    assert_int_equal(summary->header.snapshot.index, SAMPLE_REVISION);
    assert_int_equal(summary->header.snapshot.term, 4);
    assert_int_equal(summary->records, 4);
    assert_next(&reading, "a", 6, 2, 0, 2);
    assert_next(&reading, "large", 4, 1, 0, SAMPLE_LARGE_VALUE);
    assert_next(&reading, "leased", 7, 1, SAMPLE_LEASE, 3);
    assert_next(&reading, "orphan", 2, 1, 0, 1);
    assert_non_null(strstr(reading.warnings, "\"orphan\" is kept without a lease"));
    assert_non_null(strstr(reading.warnings, "raft index 30"));
    assert_null(strstr(reading.warnings, "CORRUPT"));
    assert_false(reading.is_open);
}

static void a_bumped_revision_counts_and_a_corrupt_member_is_reported(void **state) {
    _cleanup_(reading_deinit) struct reading reading;

    (void)state;
    assert_int_equal(read_sample(&reading, (struct etcd_sample){.bumped = true, .corrupt = true}),
                     0);
    assert_int_equal(reading.source.keys.summary.header.snapshot.index, 200);
    assert_non_null(strstr(reading.warnings, "CORRUPT"));
}

static void a_later_storage_version_is_refused(void **state) {
    _cleanup_(reading_deinit) struct reading reading;

    (void)state;
    assert_int_equal(read_sample(&reading, (struct etcd_sample){.storage_version = "3.10.0"}),
                     ERROR_UNSUPPORTED);
}

static void the_status_of_3_6_counts_existing_keys(void **state) {
    _cleanup_(reading_deinit) struct reading reading;
    const struct etcd_sample sample = {.storage_version = "3.6.0"};
    struct etcd_status status;

    (void)state;
    assert_int_equal(read_file(&reading, etcd_sample_write(&sample), false), 0);
    assert_int_equal(etcd_file_status(&reading.source.etcd, &reading.source.context, &status, NULL),
                     0);
    assert_int_equal(status.keys, 4);
}

static void rights_are_only_ever_narrowed(void **state) {
    _cleanup_(reading_deinit) struct reading reading;
    char costly[] = SAMPLE_PASSWORD_HASH;
    const Raftkv__V1__Permission *first;

    (void)state;
    costly[4] = '1'; /* cost 15 */
    costly[5] = '5';
    assert_int_equal(
        read_sample(&reading, (struct etcd_sample){.app_password = costly, .app_permissions = 64}),
        0);
    assert_null(reading.app_user->password);
    assert_non_null(strstr(reading.warnings, "app loses its password"));
    assert_int_equal(reading.app_role->n_permissions, PERMISSIONS_MAX);
    assert_non_null(strstr(reading.warnings, "for \"\": it allows nothing"));
    assert_non_null(strstr(reading.warnings, "more than 64 permissions"));
    first = reading.app_role->permissions[0];
    assert_true(first->write && !first->read && first->range->prefix.len == 1);
    for (size_t i = 1; i < PERMISSIONS_MAX; i++)
        assert_int_equal(reading.app_role->permissions[i]->range->to.len, 2);
}

static void a_password_is_stored_without_its_digest(void **state) {
    _cleanup_(reading_deinit) struct reading reading;
    uint8_t derived[BCRYPT_DERIVED_SIZE];
    const Raftkv__V1__PasswordHash *stored;
    struct bcrypt_hash setting;

    (void)state;
    assert_int_equal(read_sample(&reading, (struct etcd_sample){0}), 0);
    stored = reading.app_user->password;
    assert_int_equal(stored->cost, 0);
    assert_true(bcrypt_load(stored, &setting));
    assert_true(bcrypt_derive(&setting, "secret", derived));
    assert_memory_equal(derived, stored->hash.data, stored->hash.len);
    assert_true(bcrypt_derive(&setting, "Secret", derived));
    assert_memory_not_equal(derived, stored->hash.data, stored->hash.len);
    reading.app_user->password->bcrypt_cost = BCRYPT_COST_MAX + 1;
    assert_false(bcrypt_load(stored, &setting));
}

static void damaged_pages_are_refused(void **state) {
    static const struct {
        size_t offset;
        uint8_t byte;
        const char *says;
    } cases[] = {
        {BRANCH + 24, BRANCH_PAGE, "do not form a tree"}, /* its own child */
        {BRANCH + 40, 2, "out of order"},                 /* the first leaf again */
        {BRANCH + 24, 1, "no data page 1"},
        {BRANCH + 31, 0xff, "no data page"},
        {BRANCH + 10, 0, "neither a leaf nor a branch"},
        {FIRST_LEAF, 3, "invalid header"},
        {FIRST_LEAF + 15, 0xff, "invalid header"},
        {FIRST_LEAF + 11, 0xff, "overlap"},
        {FIRST_LEAF + 16, 1, "a bucket is inside another"},
        {FIRST_LEAF + 23, 0xff, "outside its page"},
        {FIRST_LEAF + 31, 0xff, "the limits are"},
        {FIRST_LEAF + 55, 1, "another revision"},
        {56, 0xff, "should have 255 pages"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buffer file = etcd_sample_write(&(struct etcd_sample){0});
        _cleanup_(reading_deinit) struct reading reading;

        file.data[cases[i].offset] = cases[i].byte;
        etcd_sample_seal(&file);
        assert_int_equal(read_file(&reading, file, true), ERROR_INVALID_ARGUMENT);
        if (!strstr(reading.failure.message, cases[i].says))
            fail_msg("case %zu: %s", i, reading.failure.message);
    }
}

static void the_other_meta_page_is_used_with_a_warning(void **state) {
    struct buffer file = etcd_sample_write(&(struct etcd_sample){0});
    _cleanup_(reading_deinit) struct reading reading;

    (void)state;
    file.data[25] ^= 4; /* the page size */
    assert_int_equal(read_file(&reading, file, true), 0);
    assert_non_null(strstr(reading.warnings, "last transaction may be missing"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_latest_versions_are_read_from_a_file_of_3_7),
        cmocka_unit_test(a_bumped_revision_counts_and_a_corrupt_member_is_reported),
        cmocka_unit_test(a_later_storage_version_is_refused),
        cmocka_unit_test(the_status_of_3_6_counts_existing_keys),
        cmocka_unit_test(rights_are_only_ever_narrowed),
        cmocka_unit_test(a_password_is_stored_without_its_digest),
        cmocka_unit_test(damaged_pages_are_refused),
        cmocka_unit_test(the_other_meta_page_is_used_with_a_warning),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
