# With the prefix /usr, install into the directories that this machine's systemd uses, which differ between Debian
# 12 and 13. Any other prefix is for testing, and all files then stay below it.
systemd_pc = dependency('systemd', required: false)
if systemd_pc.found() and get_option('prefix') == '/usr'
  unit_directory = systemd_pc.get_variable('systemdsystemunitdir')
  generator_directory = systemd_pc.get_variable('systemdsystemgeneratordir')
  preset_directory = systemd_pc.get_variable('systemdsystempresetdir')
  sysusers_directory = systemd_pc.get_variable('sysusersdir')
  tmpfiles_directory = systemd_pc.get_variable('tmpfilesdir')
  catalog_directory = systemd_pc.get_variable('catalogdir')
else
  library = get_option('prefix') / 'lib'
  unit_directory = library / 'systemd/system'
  generator_directory = library / 'systemd/system-generators'
  preset_directory = library / 'systemd/system-preset'
  sysusers_directory = library / 'sysusers.d'
  tmpfiles_directory = library / 'tmpfiles.d'
  catalog_directory = library / 'systemd/catalog'
endif

raftkv_unit = configure_file(
  input: 'raftkv@.service.in',
  output: 'raftkv@.service',
  configuration: {'SBINDIR': get_option('prefix') / get_option('sbindir')},
  install_dir: unit_directory,
)
backup_unit = configure_file(
  input: 'raftkv-backup@.service.in',
  output: 'raftkv-backup@.service',
  configuration: {'BINDIR': get_option('prefix') / get_option('bindir')},
  install_dir: unit_directory,
)
archive_unit = configure_file(
  input: 'raftkv-archive@.service.in',
  output: 'raftkv-archive@.service',
  configuration: {'BINDIR': get_option('prefix') / get_option('bindir')},
  install_dir: unit_directory,
)
renew_unit = configure_file(
  input: 'raftkv-renew@.service.in',
  output: 'raftkv-renew@.service',
  configuration: {'BINDIR': get_option('prefix') / get_option('bindir')},
  install_dir: unit_directory,
)
foreach name : ['raftkv-singleton@.service', 'raftkv-guard@.service', 'raftkv-proxy@.service', 'raftkv-pull@.service']
  configure_file(
    input: name + '.in',
    output: name,
    configuration: {'BINDIR': get_option('prefix') / get_option('bindir')},
    install_dir: unit_directory,
  )
endforeach
install_data('raftkv-singleton-generator', install_dir: generator_directory, install_mode: 'rwxr-xr-x')
install_data('raftkv-try-restart', install_dir: get_option('libexecdir'), install_mode: 'rwxr-xr-x')
foreach name, unit : {'raftkv-restart@.service': 'raftkv@%i.service', 'raftkv-etcd-restart.service': 'raftkv-etcd.service'}
  configure_file(
    input: 'raftkv-restart.service.in',
    output: name,
    configuration: {'LIBEXECDIR': get_option('prefix') / get_option('libexecdir'), 'UNIT': unit},
    install_dir: unit_directory,
  )
endforeach
foreach name : ['raftkv-reboot.service', 'raftkv-release-turn@.service']
  configure_file(
    input: name + '.in',
    output: name,
    configuration: {'LIBEXECDIR': get_option('prefix') / get_option('libexecdir')},
    install_dir: unit_directory,
  )
endforeach
install_data('raftkv-reboot.path', 'raftkv-reboot-required.service', install_dir: unit_directory)
install_data('release-turn.conf', install_dir: unit_directory / 'raftkv@.service.d')
install_data('needrestart.conf', 'needrestart-nodes.conf',
  rename: ['raftkv.conf', 'raftkv-turns.conf'],
  install_dir: get_option('sysconfdir') / 'needrestart/conf.d')
rotate_unit = configure_file(
  input: 'raftkv-rotate@.service.in',
  output: 'raftkv-rotate@.service',
  configuration: {'LIBEXECDIR': get_option('prefix') / get_option('libexecdir')},
  install_dir: unit_directory,
)
install_data('raftkv-rotate.socket', install_dir: unit_directory)
etcd_unit = configure_file(
  input: 'raftkv-etcd.service.in',
  output: 'raftkv-etcd.service',
  configuration: {'BINDIR': get_option('prefix') / get_option('bindir')},
  install_dir: unit_directory,
)
subdir('user')
raftkv_units = [raftkv_unit, files('raftkv.target'), backup_unit, files('raftkv-backup@.timer'), archive_unit, renew_unit]
raftkv_catalog = files('raftkv.catalog')
install_data('raftkv.target', 'raftkv-backup@.timer', install_dir: unit_directory)
install_data('multi-user.conf', rename: 'raftkv.conf', install_dir: unit_directory / 'multi-user.target.d')
install_data('raftkv.preset', rename: '90-raftkv.preset', install_dir: preset_directory)
install_data('raftkv-client.preset', rename: '90-raftkv-client.preset', install_dir: preset_directory)
install_data('raftkv.sysusers', rename: 'raftkv.conf', install_dir: sysusers_directory)
install_data('raftkv.tmpfiles', rename: 'raftkv.conf', install_dir: tmpfiles_directory)
install_data(raftkv_catalog, install_dir: catalog_directory)
install_data('credentials.conf', 'raftkv.conf.example', install_dir: get_option('datadir') / 'doc/raftkv')
