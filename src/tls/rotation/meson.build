lib_rotation = static_library(
  'rotation',
  ['replaced.c', 'rotation.c', 'stages.c'],
  dependencies: [dep_proto, openssl],
  include_directories: includes,
  link_with: lib_certificates,
)
