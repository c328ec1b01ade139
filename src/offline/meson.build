lib_offline = static_library(
  'offline',
  ['differs.c', 'inspect.c', 'recover.c', 'restore.c', 'revision.c', 'salvage.c', 'salvage_report.c', 'salvage_source.c', 'sole_voter.c'],
  dependencies: [dep_proto, libraft],
  include_directories: includes,
)
