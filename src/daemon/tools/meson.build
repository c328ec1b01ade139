lib_tools = static_library(
  'tools',
  ['original.c', 'tools.c'],
  link_with: lib_backup_source,
  dependencies: [dep_proto, libraft],
  include_directories: includes,
)
