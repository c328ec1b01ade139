lib_certificates = static_library(
  'certificates',
  ['crl.c', 'identity.c', 'make.c', 'pem.c', 'read.c', 'trust.c'],
  dependencies: openssl,
  include_directories: includes,
)
