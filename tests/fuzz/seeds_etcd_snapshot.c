#include "../support/etcd_sample.h"
#include "seeds.h"

void seeds_of_etcd_snapshots(void) {
    static const struct etcd_sample samples[] = {
        {.corrupt = true},
        {.storage_version = "3.6.0", .app_permissions = 64, .bumped = true},
    };

    for (size_t i = 0; i < sizeof samples / sizeof *samples; i++) {
        _cleanup_(buffer_deinit) struct buffer file = etcd_sample_write(&samples[i]);

        write_seed("etcd_snapshot", file.data, file.size);
    }
}
