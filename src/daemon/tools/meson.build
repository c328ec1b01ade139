lib_tools = static_library(
  'tools',
  ['later_revocations.c', 'original.c', 'tools.c'],
  link_with: [lib_backup_source, lib_certificates],
  dependencies: [dep_proto, libraft, openssl],
  include_directories: includes,
)
