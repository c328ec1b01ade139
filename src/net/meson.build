lib_net = static_library(
  'net',
  [
    'connection.c',
    'frame.c',
    'listen.c',
    'lookup.c',
    'network.c',
    'secure.c',
  ],
  link_with: [lib_tls],
  dependencies: [dep_proto, libuv],
  include_directories: includes,
)
