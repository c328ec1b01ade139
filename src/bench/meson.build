lib_bench = static_library(
  'bench',
  ['engine.c', 'options.c', 'reach.c', 'report.c', 'schedule.c', 'workload.c', 'zipf.c'],
  dependencies: [dep_proto, libjson_c, cc.find_library('m')],
  include_directories: includes,
)
raftkv_bench_sources = files('raftkv-bench.c', 'raftkv_protocol.c')
