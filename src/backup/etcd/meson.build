lib_etcd_snapshot = static_library(
  'etcd-snapshot',
  ['accounts.c', 'appendix.c', 'bolt.c', 'bolt_write.c', 'convert.c', 'file.c', 'keys.c', 'schema.c', 'status.c', 'wal.c'],
  link_with: lib_format,
  dependencies: [dep_etcd_proto, openssl],
  include_directories: includes,
)
