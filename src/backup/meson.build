lib_backup_source = static_library(
  'backup-source',
  ['backup_access.c', 'backup_source.c', 'origin.c'],
  link_with: [lib_archive, lib_etcd_snapshot, lib_format],
  dependencies: dep_proto,
  include_directories: includes,
)
