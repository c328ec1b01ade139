lib_http = static_library(
  'http',
  ['client.c', 'http1.c', 'http2.c', 'request.c', 'response.c', 'route.c', 'server.c', 'timeouts.c'],
  link_with: [lib_net],
  dependencies: [libuv, libnghttp2, libhttp_parser],
  include_directories: includes,
  implicit_include_directories: false, # limits.h must not hide the system's
)
