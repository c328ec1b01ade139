# Fixtures and fakes that tests share. Each is a library of its own, because some replace functions of src or of libc.

# The simulator and the fuzz targets use these too, and are built without cmocka.
lib_fake_host = static_library('fake_host', 'fake_host.c', include_directories: includes)
lib_etcd_sample = static_library('etcd_sample', 'etcd_sample.c', dependencies: dep_etcd_proto, include_directories: includes)

if not cmocka.found()
  subdir_done()
endif

# Added to every test program. The linker drops the libraries that a program does not use.
test_dependencies = [cmocka, dep_proto, libdb, libprotobuf_c, libraft, libsystemd, libuv, openssl, threads]

# What the documents state, as initializers of C arrays.
documented = {}
foreach name, page : {'fields': 'man/raftkvd.8.scd', 'rights': 'docs/reference/protocol.md'}
  documented += {
    name: custom_target(
      output: 'documented_@0@.inc'.format(name),
      command: find_program('documented_@0@.py'.format(name)),
      depend_files: ['../documents.py', meson.project_source_root() / page],
      capture: true,
    ),
  }
endforeach

# For each library: its sources, and the libraries that it uses, which must be listed before it.
support = {'fake_host': lib_fake_host}
foreach name, row : {
  'directories': [['directories.c'], []],
  'fake_signer': [['fake_signer.c'], []],
  'journal_fields': [['journal_fields.c', documented['fields']], []],
  'certificates': [['certificates.c'], ['directories']],
  'options': [['options_fixture.c'], ['directories']],
  'system_calls': [['store/system_calls.c'], []],
  'state': [['store/state_fixture.c', 'store/backup_fixture.c'], ['directories']],
  'kv': [['store/kv_fixture.c'], ['state']],
  'failing': [
    ['store/failing_calls.c', 'store/failing_library.c', 'store/failing_run.c', 'store/failing_state.c', 'store/lost_writes.c'],
    ['state'],
  ],
  'wire': [['net/wire.c'], []],
  'links': [['net/links_world.c'], ['wire', 'journal_fields']],
  'library_node': [['net/library_node.c'], []],
  'bus': [['net/bus_fixture.c', 'net/bus_signals.c'], []],
  'raft_driver': [['worlds/raft_driver.c'], []],
  'member_world': [['worlds/member_world.c', 'worlds/stable_world.c'], ['fake_host', 'journal_fields']],
  'service_world': [['worlds/service_world.c'], ['fake_host', 'journal_fields', 'state']],
  'node_world': [['worlds/node_world.c', 'worlds/node_world_disk.c'], ['fake_host', 'system_calls', 'directories', 'journal_fields']],
  'offline_world': [['worlds/offline_world.c'], ['state']],
}
  uses = []
  foreach used : row[1]
    uses += support[used]
  endforeach
  support += {name: static_library(name, row[0], link_with: uses, dependencies: test_dependencies)}
endforeach
