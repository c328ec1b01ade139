lib_bench = static_library(
  'bench',
  ['engine.c', 'options.c', 'reach.c', 'report.c', 'schedule.c', 'workload.c', 'zipf.c'],
  dependencies: [dep_proto, libjson_c, cc.find_library('m')],
  include_directories: includes,
)

raftkv_bench = executable(
  'raftkv-bench',
  ['raftkv-bench.c', 'raftkv_protocol.c'],
  link_with: [lib_bench, client_libraries],
  dependencies: [dep_proto, client_dependencies],
  include_directories: includes,
  install: true,
)
