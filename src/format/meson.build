lib_format = static_library(
  'format',
  ['backup_builder.c', 'backup_context.c', 'backup_keys.c', 'backup_read.c', 'backup_write.c', 'shared_name.c', 'snapshot_chunk.c', 'snapshot_write.c'],
  dependencies: dep_proto,
  include_directories: includes,
)
