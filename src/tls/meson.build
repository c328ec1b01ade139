lib_tls = static_library(
  'tls',
  ['contents.c', 'credentials.c', 'etcd_names.c', 'etcd_path.c', 'expiry.c', 'policy.c', 'reasons.c', 'renewal.c', 'revocations.c', 'tls.c', 'usable.c', 'user.c', 'validate.c'],
  link_with: lib_certificates,
  dependencies: [openssl, threads],
  include_directories: includes,
)
subdir('rotation')
