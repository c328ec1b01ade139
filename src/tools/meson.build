lib_tools = static_library(
  'tools',
  'tools.c',
  dependencies: [dep_proto, libraft],
  include_directories: includes,
)
