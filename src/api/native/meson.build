lib_native = static_library(
  'native',
  [
    'client_door.c',
    'client_session.c',
  ],
  link_with: [lib_net, lib_statistics],
  dependencies: [dep_proto, libuv],
  include_directories: includes,
)
