# The translation of etcd's settings, as a separate library for unit tests and fuzzers.
lib_etcd_settings = static_library(
  'etcd_settings',
  [
    'settings.c',
    'sources.c',
    'substitute.c',
    'table.c',
    'translate.c',
    'translate_limits.c',
    'translate_member.c',
    'translate_ports.c',
    'translation.c',
    'urls.c',
    'values.c',
    'wildcards.c',
    'yaml_settings.c',
  ],
  link_with: [lib_config, lib_cluster, lib_base],
  dependencies: [libyaml],
  override_options: quick_to_compile,
  include_directories: includes,
)

# raftkv-etcd runs the raftkvd next to it, so in a build directory it needs this link.
daemon_link = custom_target(
  'daemon-link',
  output: 'raftkvd',
  command: ['ln', '-sfr', raftkvd, '@OUTPUT@'],
)

raftkv_etcd = executable(
  'raftkv-etcd',
  ['data_directory.c', 'launch.c', 'main.c', 'restored_member.c', 'snapshot.c', 'snapshot_export.c', 'snapshot_restore.c', 'snapshot_status.c'],
  c_args: '-DDAEMON_PATH="@0@"'.format(get_option('prefix') / get_option('sbindir') / 'raftkvd'),
  link_with: [lib_etcd_settings, lib_etcd_export, lib_client, lib_whole, lib_daemon, lib_backup_source, lib_offline, lib_tls, node_libraries],
  link_depends: daemon_link,
  dependencies: [dep_proto, node_dependencies, libjson_c, libuv, libsystemd],
  include_directories: includes,
  install: true,
)

install_data(
  'completion/raftkv-etcd.bash',
  rename: 'raftkv-etcd',
  install_dir: get_option('datadir') / 'bash-completion' / 'completions',
)
install_data('completion/_raftkv-etcd', install_dir: get_option('datadir') / 'zsh' / 'vendor-completions')
