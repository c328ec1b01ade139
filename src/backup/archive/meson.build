lib_archive = static_library(
  'archive',
  [
    'archive.c', 'authority.c', 'check.c', 'combine.c', 'file.c', 'merge.c', 'read.c', 'replay.c', 'route.c', 'skew.c',
    'write.c',
  ],
  link_with: [lib_format],
  dependencies: dep_proto,
  include_directories: includes,
)
