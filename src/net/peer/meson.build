lib_peer = static_library(
  'peer',
  [
    'dial.c',
    'hello.c',
    'link_check.c',
    'link_in.c',
    'link_out.c',
    'link_queue.c',
    'links.c',
    'liveness.c',
    'resume.c',
    'slow_addresses.c',
  ],
  link_with: [lib_net, lib_statistics],
  dependencies: [dep_proto, libuv, openssl],
  include_directories: includes,
)
