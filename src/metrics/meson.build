lib_statistics = static_library(
  'statistics',
  ['message.c', 'prometheus.c', 'registry.c', 'statistics.c'],
  dependencies: dep_proto,
  include_directories: includes,
)
