#include "api/etcd/admin/permission.h"

#include "backup/format/etcd_range.h"
#include "proto/bytes.h"

#define TYPE(name) ETCD__PERMISSION__TYPE__##name

Raftkv__V1__Permission *permission_from_etcd(struct etcd_call *call,
                                             const Etcd__Permission *permission) {
    Raftkv__V1__Permission *native = etcd_alloc(call, sizeof *native);

    raftkv__v1__permission__init(native);
    native->read = permission->permtype == TYPE(READ) || permission->permtype == TYPE(READWRITE);
    native->write = permission->permtype == TYPE(WRITE) || permission->permtype == TYPE(READWRITE);
    native->range = etcd_alloc(call, sizeof *native->range);
    if (!range_from_etcd(bytes_in(permission->key), bytes_in(permission->range_end),
                         etcd_alloc(call, permission->key.len + 1), native->range))
        return NULL;
    return native;
}
