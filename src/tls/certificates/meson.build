lib_certificates = static_library(
  'certificates',
  ['crl.c', 'files.c', 'identity.c', 'kept_revocations.c', 'make.c', 'pem.c', 'read.c', 'serial.c', 'signer.c', 'spare.c', 'trust.c'],
  dependencies: openssl,
  include_directories: includes,
)
