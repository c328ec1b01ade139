lib_rpc = static_library(
  'rpc',
  ['call.c', 'client.c', 'gateway.c', 'grpc.c', 'json_decode.c', 'json_encode.c', 'json_scan.c', 'receive.c', 'server.c'],
  link_with: [lib_http],
  dependencies: [dep_proto, libuv, libjson_c],
  include_directories: includes,
  implicit_include_directories: false, # limits.h must not hide the system's
)
