lib_archive = static_library(
  'archive',
  ['archive.c', 'combine.c', 'file.c', 'read.c', 'write.c'],
  link_with: [lib_format],
  dependencies: dep_proto,
  include_directories: includes,
)
