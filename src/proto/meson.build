lib_proto = static_library(
  'proto',
  ['access_list.c', 'additions.c', 'copy.c', 'decode.c', 'encode.c', 'health.c', 'slowness.c', 'requests.c', 'transactions.c', 'unpack.c', 'user_certificates.c', 'versions.c'],
  dependencies: [dep_proto, libprotobuf_c],
)
