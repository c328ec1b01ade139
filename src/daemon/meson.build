# What the unit tests of this room link too.
lib_daemon = static_library(
  'daemon',
  [
    'journal_socket.c', 'lanes.c', 'log_sink.c', 'option_keys.c', 'option_text.c', 'option_values.c',
    'options.c', 'options_change.c', 'options_file.c',
  ],
  dependencies: [libuv],
  include_directories: includes,
)

# The parts of a whole node.
lib_whole = static_library(
  'whole',
  [
    'bus_loop.c', 'certificates.c', 'daemon.c', 'etcd_port.c', 'host_uv.c', 'metrics_port.c', 'notify.c', 'owner.c',
    'probes.c',
    'process.c', 'reload.c', 'start_timeout.c',
  ],
  dependencies: [dep_proto, node_dependencies, libuv, libsystemd],
  include_directories: includes,
)
daemon_rooms = [lib_whole, lib_daemon, lib_bus, lib_native, lib_etcd, lib_rpc, lib_peer, lib_tls, lib_offline] + node_rooms
daemon_dependencies = [dep_proto, node_dependencies, libuv, libsystemd]

raftkvd = executable(
  'raftkvd',
  ['arguments.c', 'main.c', 'tools.c'],
  link_with: daemon_rooms,
  dependencies: daemon_dependencies,
  include_directories: includes,
  install: true,
  install_dir: get_option('sbindir'),
)

install_data(
  'completion/raftkvd.bash',
  rename: 'raftkvd',
  install_dir: get_option('datadir') / 'bash-completion' / 'completions',
)
install_data('completion/_raftkvd', install_dir: get_option('datadir') / 'zsh' / 'vendor-completions')
