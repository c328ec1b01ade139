# The parts that work without a node. Unit tests and fuzzers can link them without the rest.
lib_daemon = static_library(
  'daemon',
  [
    'host/lanes.c',
    'systemd/credentials.c',
    'systemd/journal_socket.c',
    'systemd/log_sink.c',
  ],
  link_with: lib_config,
  dependencies: [libuv],
  include_directories: includes,
)

# The parts of a whole node.
lib_whole = static_library(
  'whole',
  [
    'cleaner.c',
    'daemon.c',
    'host/host_uv.c',
    'host/process.c',
    'node_settings.c',
    'ports/bus_loop.c',
    'ports/certificates.c',
    'ports/cluster_crl.c',
    'ports/descriptors.c',
    'ports/etcd_port.c',
    'ports/metrics_port.c',
    'ports/plain_ports.c',
    'ports/ports.c',
    'ports/preview.c',
    'ports/refresh.c',
    'ports/renewal.c',
    'ports/rotating.c',
    'ports/rotation_files.c',
    'ports/tls_sides.c',
    'reload.c',
    'source_record.c',
    'start_check.c',
    'systemd/notify.c',
    'systemd/start_timeout.c',
  ],
  dependencies: [dep_proto, node_dependencies, libuv, libsystemd],
  include_directories: includes,
)
daemon_libraries = [lib_whole, lib_daemon, lib_bus, lib_native, lib_etcd, lib_rpc, lib_peer, lib_rotation, lib_tls, lib_offline] + node_libraries
daemon_dependencies = [dep_proto, node_dependencies, libuv, libsystemd]

raftkvd = executable(
  'raftkvd',
  ['arguments.c', 'main.c', 'restart_check.c',
    'running_clients.c', 'stray.c', 'temporary.c'],
  link_with: [lib_tools, daemon_libraries],
  dependencies: daemon_dependencies,
  include_directories: includes,
  install: true,
  install_dir: get_option('sbindir'),
)

raftkv_rotate = executable(
  'raftkv-rotate',
  ['rotate_main.c', 'ports/rotation_files.c'],
  link_with: [lib_rotation, lib_proto, lib_proto_generated, lib_cluster, lib_base],
  dependencies: [dep_proto, openssl],
  include_directories: includes,
  install: true,
  install_dir: get_option('libexecdir'),
)

install_data(
  'completion/raftkvd.bash',
  rename: 'raftkvd',
  install_dir: get_option('datadir') / 'bash-completion' / 'completions',
)
install_data('completion/_raftkvd', install_dir: get_option('datadir') / 'zsh' / 'vendor-completions')
