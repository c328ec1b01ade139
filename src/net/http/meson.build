has_queue_option = cc.has_header_symbol(
  'nghttp2/nghttp2.h',
  'nghttp2_option_set_max_outbound_queue_size',
  dependencies: libnghttp2,
)

lib_http = static_library(
  'http',
  [
    'client.c', 'close.c', 'framing.c', 'http1.c', 'http2.c', 'memory.c', 'recycler.c', 'request.c', 'response.c', 'route.c',
    'server.c', 'timeouts.c',
  ],
  c_args: '-DHAVE_NGHTTP2_QUEUE_OPTION=@0@'.format(has_queue_option.to_int()),
  link_with: [lib_net],
  dependencies: [libuv, libnghttp2, libllhttp.found() ? libllhttp : libhttp_parser],
  include_directories: includes,
  implicit_include_directories: false, # limits.h must not hide the system's
)

# A test program with this dependency parses with http-parser, although lib_http uses llhttp.
has_both_parsers = libllhttp.found() and libhttp_parser.found()
with_http_parser = declare_dependency(sources: files('http1.c'), dependencies: [libhttp_parser, libnghttp2])
