# The manual pages, in scdoc's format. tests/unit/project/test_pages.py compares them with the programs' own
# descriptions of themselves.
pages = {
  'raftkv-client.conf.5': files('raftkv-client.conf.5.scd'),
  'raftkv-etcd.8': files('raftkv-etcd.8.scd'),
  'raftkv.7': files('raftkv.7.scd'),
  'raftkv.conf.5': files('raftkv.conf.5.scd'),
  'raftkvctl.1': files('raftkvctl.1.scd'),
  'raftkvd.8': files('raftkvd.8.scd'),
}
if not portable
  pages += {'libraftkv.3': files('libraftkv.3.scd'), 'raftkv-bench.1': files('raftkv-bench.1.scd')}
endif

scdoc = find_program('scdoc', native: true, required: get_option('man'))
if scdoc.found()
  pages += {
    'org.raftkv1.5': custom_target(
      'org.raftkv1.5.scd',
      output: 'org.raftkv1.5.scd',
      command: [find_program('dbus_page.py'), files('../proto/raftkv.proto'), bus_interfaces],
      depend_files: files('../proto/raftkv.proto', '../dbus/permissions') + bus_interfaces,
      capture: true,
    ),
  }
  foreach name, source : pages
    custom_target(
      name,
      output: name,
      input: source,
      command: scdoc,
      feed: true,
      capture: true,
      install: true,
      install_dir: get_option('mandir') / 'man' + name.split('.')[-1],
    )
  endforeach
endif
