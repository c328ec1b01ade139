configure_file(
  input: 'raftkv-renew@.service.in',
  output: 'raftkv-renew@.service',
  configuration: {'BINDIR': get_option('prefix') / get_option('bindir')},
  install_dir: get_option('prefix') / 'lib/systemd/user',
)
