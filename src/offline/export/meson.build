lib_etcd_export = static_library(
  'etcd-export',
  ['accounts.c', 'buckets.c', 'export.c', 'spool.c', 'stream.c'],
  link_with: [lib_etcd_role, lib_etcd_snapshot, lib_kv, lib_store],
  dependencies: dep_etcd_proto,
  include_directories: includes,
)
