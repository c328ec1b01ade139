lib_net = static_library(
  'net',
  [
    'backpressure.c',
    'caller.c',
    'connection.c',
    'frame.c',
    'listen.c',
    'lookup.c',
    'network.c',
    'port.c',
    'recheck.c',
    'secure.c',
    'send_queue.c',
  ],
  link_with: [lib_tls],
  dependencies: [dep_proto, libuv],
  include_directories: includes,
)
