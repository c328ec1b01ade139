lib_format = static_library(
  'format',
  ['backup_read.c', 'backup_write.c', 'shared_name.c', 'snapshot_chunk.c', 'snapshot_write.c'],
  dependencies: dep_proto,
  include_directories: includes,
)
