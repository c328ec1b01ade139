lib_bench = static_library(
  'bench',
  ['engine.c', 'options.c', 'reach.c', 'report.c', 'schedule.c', 'workload.c', 'zipf.c'],
  dependencies: [dep_proto, libjson_c, cc.find_library('m')],
  include_directories: includes,
)

raftkv_bench = executable(
  'raftkv-bench',
  ['raftkv-bench.c', 'raftkv_protocol.c'],
  link_with: [lib_bench, client_rooms],
  dependencies: [dep_proto, client_dependencies],
  include_directories: includes,
  install: true,
)

# The other side of the comparison; not installed.
libnghttp2 = dependency('libnghttp2', required: get_option('etcd_bench'))
if libnghttp2.found()
  etcd_generated = custom_target(
    'etcd-generated',
    input: 'etcd.proto',
    output: ['etcd.pb-c.c', 'etcd.pb-c.h'],
    command: [protoc_c, '--c_out=@OUTDIR@', '--proto_path=@CURRENT_SOURCE_DIR@', '@INPUT@'],
  )
  lib_etcd_generated = static_library(
    'etcd-generated',
    etcd_generated,
    c_args: ['-w'],
    dependencies: libprotobuf_c,
  )
  executable(
    'etcd-bench',
    ['etcd-bench.c', 'grpc.c', 'grpc_tls.c', etcd_generated[1]],
    link_with: [lib_bench, lib_etcd_generated, client_rooms],
    dependencies: [dep_proto, client_dependencies, libnghttp2, openssl],
    include_directories: includes,
  )
endif
