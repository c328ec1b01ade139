lib_dbus_mapping = static_library(
  'dbus_mapping',
  ['append.c', 'fields.c', 'irregular.c', 'methods.c', 'read.c', 'text.c'],
  link_with: lib_proto,
  dependencies: [dep_proto, libsystemd],
  include_directories: includes,
)
