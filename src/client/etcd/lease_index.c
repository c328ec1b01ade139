#include "client/etcd/lease_index.h"

#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <search.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/check.h"
#include "client/output/progress.h"
#include "format/shared_name.h"

struct lease {
    uint64_t id, ttl_ms, keys, bytes;
    uint64_t last; /* the offset of its last entry */
};

/* In the spool, followed by the key. The entries of a lease are linked backwards. */
struct spool_entry {
    uint64_t previous;
    uint32_t key_size, value_size;
};

static int compare_ids(const void *a, const void *b) {
    const struct lease *x = a, *y = b;

    return (x->id > y->id) - (x->id < y->id);
}

static struct lease *find_or_add(struct lease_index *index, uint64_t id) {
    struct lease wanted = {.id = id}, **slot = tsearch(&wanted, &index->tree, compare_ids);

    check(slot);
    if (*slot == &wanted) {
        *slot = xmemdup(&wanted, sizeof wanted);
        index->count++;
    }
    return *slot;
}

static void collect(const void *node, VISIT order, void *data) {
    struct lease ***next = data;

    if (order == postorder || order == leaf)
        *(*next)++ = *(struct lease *const *)node;
}

/* Returns an array that is sorted by ID and ends with NULL. */
static struct lease **list_leases(const struct lease_index *index) {
    struct lease **leases = xcalloc(index->count + 1, sizeof *leases), **next = leases;

    twalk_r(index->tree, collect, &next);
    return leases;
}

void lease_index_deinit(struct lease_index *index) {
    tdestroy(index->tree, free);
    if (index->spool)
        fclose(index->spool);
}

int lease_index_add(struct lease_index *index, const struct snapshot_record *record) {
    struct lease *lease = find_or_add(index, record->record.lease);
    const struct spool_entry entry = {lease->last, (uint32_t)record->key_size,
                                      (uint32_t)record->record.value_size};

    if (fwrite(&entry, sizeof entry, 1, index->spool) != 1 ||
        fwrite(record->key, 1, record->key_size, index->spool) != record->key_size)
        return -errno;
    lease->keys++;
    lease->bytes += record->key_size + record->record.value_size;
    lease->last = index->spool_size;
    index->spool_size += sizeof entry + record->key_size;
    return 0;
}

/* ---- reading from etcd ---- */

static int add_listed(struct lease_index *index, struct remote *remote) {
    _cleanup_(remote_response_free) Etcd__LeaseLeasesResponse *response = NULL;
    const Etcd__Empty request = ETCD__EMPTY__INIT;
    int r = remote_call(remote, "/etcdserverpb.Lease/LeaseLeases", &request.base,
                        &etcd__lease_leases_response__descriptor, &response);

    for (size_t i = 0; r == 0 && i < response->n_leases; i++)
        find_or_add(index, (uint64_t)response->leases[i]->id);
    return r;
}

/* A lease that has ended gets the shortest TTL: the backup then has all keys of its revision, and
 * the new cluster deletes them as etcd did. */
static int read_ttl(struct lease_index *index, struct remote *remote, struct lease *lease) {
    _cleanup_(remote_response_free) Etcd__LeaseTimeToLiveResponse *response = NULL;
    Etcd__LeaseTimeToLiveRequest request = ETCD__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    int r;

    request.id = (int64_t)lease->id;
    r = remote_call(remote, "/etcdserverpb.Lease/LeaseTimeToLive", &request.base,
                    &etcd__lease_time_to_live_response__descriptor, &response);
    if (r != 0)
        return r;
    if (response->grantedttl > 0) {
        lease->ttl_ms = MIN((uint64_t)response->grantedttl, LEASE_TTL_MAX_MS / 1000) * 1000;
    } else {
        lease->ttl_ms = LEASE_TTL_MIN_MS;
        index->expired += lease->keys > 0;
    }
    return 0;
}

int lease_index_complete(struct lease_index *index, struct remote *remote) {
    int r = add_listed(index, remote);
    _cleanup_free_ struct lease **leases = list_leases(index);

    for (size_t i = 0; r == 0 && leases[i]; i++) {
        progress_count("copying", i, index->count, "leases");
        r = read_ttl(index, remote, leases[i]);
    }
    return r;
}

uint64_t lease_index_report_excess(const struct lease_index *index, FILE *errors) {
    _cleanup_free_ struct lease **leases = list_leases(index);
    uint64_t count = index->count > LEASES_MAX;

    if (count > 0)
        fprintf(errors, "raftkvctl: etcd has %" PRIu64 " leases; the limit is %d.\n", index->count,
                LEASES_MAX);
    for (size_t i = 0; leases[i]; i++) {
        const struct lease *lease = leases[i];

        if (lease->keys <= LEASE_KEYS_V5_MAX && lease->bytes <= LEASE_BYTES_MAX)
            continue;
        fprintf(errors,
                "raftkvctl: The lease %016" PRIx64 " has %" PRIu64 " keys with %" PRIu64
                " bytes; the limits are %d keys and %d bytes.\n",
                lease->id, lease->keys, lease->bytes, LEASE_KEYS_V5_MAX, LEASE_BYTES_MAX);
        count++;
    }
    return count;
}

/* ---- shared records ---- */

struct sink {
    shared_writer *write;
    void *data;
    struct buffer name;
};

static int write_number(struct sink *sink, enum shared_kind kind, uint64_t id, struct bytes key,
                        uint64_t number) {
    const uint64_t encoded = htole64(number);
    const struct snapshot_shared record = {shared_name(kind, id, key, &sink->name),
                                           {(const uint8_t *)&encoded, sizeof encoded}};

    return sink->write(sink->data, &record);
}

static int write_keys(struct sink *sink, int spool, const struct lease *lease) {
    _cleanup_free_ struct spool_entry *entries = xcalloc(lease->keys + 1, sizeof *entries);
    uint8_t key[KEY_SIZE_MAX];
    int r = 0;

    entries[lease->keys].previous = lease->last;
    for (size_t i = lease->keys; i > 0; i--)
        if (pread(spool, &entries[i - 1], sizeof *entries, (off_t)entries[i].previous) !=
            sizeof *entries)
            return -EIO;
    for (size_t i = 0; r == 0 && i < lease->keys; i++) {
        off_t offset = (off_t)(entries[i + 1].previous + sizeof *entries);
        size_t size = entries[i].key_size;

        if (size > sizeof key || pread(spool, key, size, offset) != (ssize_t)size)
            return -EIO;
        r = write_number(sink, SHARED_KEY, lease->id, (struct bytes){key, size},
                         size + entries[i].value_size);
    }
    return r;
}

static int write_lease(struct sink *sink, const struct lease *lease) {
    Raftkv__V1__StoredLease stored = RAFTKV__V1__STORED_LEASE__INIT;
    _cleanup_free_ uint8_t *encoded = NULL;
    struct snapshot_shared record;

    stored.ttl_ms = lease->ttl_ms;
    stored.keys = lease->keys;
    stored.bytes = lease->bytes;
    stored.chosen = true;
    encoded = pack(&stored.base, 0, &record.data.size);
    record.data.data = encoded;
    record.name = shared_name(SHARED_LEASE, lease->id, (struct bytes){0}, &sink->name);
    return sink->write(sink->data, &record);
}

int lease_index_write(struct lease_index *index, shared_writer *write, void *data) {
    _cleanup_free_ struct lease **leases = list_leases(index);
    struct sink sink = {.write = write, .data = data};
    int r = fflush(index->spool) == 0 ? 0 : -errno;

    if (r == 0 && index->count > 0)
        r = write_number(&sink, SHARED_COUNT, 0, (struct bytes){0}, index->count);
    for (size_t i = 0; r == 0 && leases[i]; i++)
        r = write_keys(&sink, fileno(index->spool), leases[i]);
    for (size_t i = 0; r == 0 && leases[i]; i++)
        r = write_lease(&sink, leases[i]);
    buffer_deinit(&sink.name);
    return r;
}
