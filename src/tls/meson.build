lib_tls = static_library(
  'tls',
  ['credentials.c', 'reasons.c', 'tls.c', 'user.c'],
  dependencies: [openssl, threads],
  include_directories: includes,
)
