lib_rpc = static_library(
  'rpc',
  ['call.c', 'client.c', 'gateway.c', 'grpc.c', 'gzip.c', 'json_decode.c', 'json_encode.c', 'json_scan.c', 'receive.c', 'server.c', 'statistics.c', 'turns.c'],
  link_with: [lib_http],
  dependencies: [dep_proto, libuv, libjson_c, zlib],
  include_directories: includes,
  implicit_include_directories: false, # limits.h must not hide the system's
)
