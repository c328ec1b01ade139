version = configure_file(
  input: 'version.c.in',
  output: 'version.c',
  configuration: {'VERSION': meson.project_version()},
)

# These need glibc. libraftkv does not use them, and also builds with musl.
glibc_sources = library_only ? [] : ['allocator.c', 'data_files.c', 'socket_owner.c', 'sorter.c']

lib_base = static_library(
  'base',
  [
    'address.c',
    'arena.c',
    'base64.c',
    'calendar.c',
    'check.c',
    'command_line.c',
    'complaints.c',
    'connector.c',
    'crc32c.c',
    'environment.c',
    'error.c',
    'escape.c',
    'file.c',
    'histogram.c',
    'inherited.c',
    'journal.c',
    'memory.c',
    'moment.c',
    'outcome.c',
    'persistent_tree.c',
    'progress.c',
    'resolver.c',
    'shell.c',
    'spelling.c',
    'store_text.c',
    'temporary.c',
    'time_unit.c',
    'utf8.c',
    glibc_sources,
    version,
  ],
  dependencies: [threads],
  include_directories: includes,
)
