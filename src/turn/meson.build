lib_turn = static_library('turn', 'decision.c', dependencies: dep_proto, include_directories: includes)

raftkv_turn = executable(
  'raftkv-turn',
  ['main.c', 'system.c', 'turn.c'],
  link_with: [lib_turn, client_libraries],
  dependencies: [dep_proto, client_dependencies],
  include_directories: includes,
  install: true,
  install_dir: get_option('libexecdir'),
)
