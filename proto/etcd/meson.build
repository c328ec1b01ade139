etcd_proto_sources = []
etcd_proto_headers = []
foreach name : ['auth', 'cluster', 'concurrency', 'kv', 'lease', 'storage', 'watch']
  generated = custom_target(
    'etcd-proto-' + name,
    input: name + '.proto',
    output: ['@BASENAME@.pb-c.c', '@BASENAME@.pb-c.h'],
    command: [protoc_c, '--c_out=@OUTDIR@', '--proto_path=@CURRENT_SOURCE_DIR@', '@INPUT@'],
  )
  etcd_proto_sources += generated
  etcd_proto_headers += generated[1]
endforeach

lib_etcd_proto = static_library('etcd-proto', etcd_proto_sources, c_args: ['-w'], dependencies: libprotobuf_c)

dep_etcd_proto = declare_dependency(
  sources: etcd_proto_headers,
  link_with: lib_etcd_proto,
  dependencies: dep_proto,
  include_directories: include_directories('.'),
)
