
foreach name : ['directory', 'log', 'log_cut', 'log_cut_damage', 'log_damage', 'log_full']
  test(
    name,
    executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: [lib_store, lib_base],
      dependencies: [cmocka, libdb, threads],
      include_directories: includes,
    ),
    suite: 'unit',
    timeout: 120,
  )
endforeach

# state and kv
test_directories = static_library(
  'test_directories',
  'test_directories.c',
  dependencies: cmocka,
  include_directories: includes,
)
test_state_fixture = static_library(
  'test_state_fixture',
  ['test_state_fixture.c', 'test_backup_fixture.c'],
  link_with: test_directories,
  dependencies: [cmocka, libdb],
  include_directories: includes,
)
foreach name : ['state', 'state_damage', 'state_merge', 'state_model', 'state_salvage', 'state_shared']
  test(
    name,
    executable(
      'test_' + name,
      ['test_' + name + '.c', 'system_calls.c'],
      link_with: [test_state_fixture, lib_store, lib_base],
      dependencies: [cmocka, libdb, threads],
      include_directories: includes,
    ),
    suite: 'unit',
    timeout: 120,
  )
endforeach
test_kv_fixture = static_library(
  'test_kv_fixture',
  'test_kv_fixture.c',
  dependencies: [cmocka, dep_proto],
  include_directories: includes,
)
foreach name : ['kv', 'kv_access', 'kv_history', 'kv_lease_model', 'kv_leases', 'kv_range_deletes', 'kv_rules', 'kv_transactions']
  test(
    name,
    executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: [test_kv_fixture, test_state_fixture, lib_kv, lib_store, lib_format, lib_proto, lib_proto_generated, lib_base],
      dependencies: [cmocka, dep_proto, libprotobuf_c, libdb, threads],
      include_directories: includes,
    ),
    suite: 'unit',
    timeout: 120,
  )
endforeach
# end of state and kv

# snapshots, stages and backups
foreach name : ['backup', 'backup_verify', 'snapshot', 'snapshot_chunk', 'snapshot_stage', 'snapshot_walk']
  test(
    name,
    executable(
      'test_' + name,
      ['test_' + name + '.c', 'system_calls.c'],
      link_with: [test_state_fixture, lib_store, lib_format, lib_proto, lib_proto_generated, lib_base],
      dependencies: [cmocka, dep_proto, libprotobuf_c, libdb, threads],
      include_directories: includes,
    ),
    suite: 'unit',
    timeout: 240,
  )
endforeach

# space that is set aside
test(
  'ballast',
  executable(
    'test_ballast',
    ['test_ballast.c', 'system_calls.c'],
    link_with: [test_directories, lib_store, lib_base],
    dependencies: [cmocka, libdb, threads],
    include_directories: includes,
  ),
  suite: 'unit',
)

# calls that fail, at every n
system_calls = static_library('system_calls', 'system_calls.c', include_directories: includes)
failing_calls = static_library(
  'failing_calls',
  ['failing_calls.c', 'failing_library.c', 'failing_run.c', 'failing_state.c'],
  dependencies: [cmocka, libdb],
  include_directories: includes,
)
failing_wraps = []
foreach name : ['malloc', 'calloc', 'realloc', 'vasprintf', 'db_env_create', 'db_create']
  failing_wraps += '-Wl,--wrap=' + name
endforeach
foreach name : ['directory', 'log', 'restore', 'snapshot', 'stage', 'state']
  test(
    'failing-' + name,
    executable(
      'test_failing_' + name,
      'test_failing_' + name + '.c',
      link_whole: system_calls,
      link_with: [
        failing_calls,
        test_state_fixture,
        lib_store,
        lib_format,
        lib_proto,
        lib_proto_generated,
        lib_base,
      ],
      link_args: failing_wraps,
      dependencies: [cmocka, libprotobuf_c, libdb, threads],
      include_directories: includes,
    ),
    suite: 'failing',
    timeout: 1800,
  )
endforeach

# daemon: configuration and lanes
options_fixture = static_library(
  'test_options_fixture',
  'test_options_fixture.c',
  dependencies: [cmocka],
  include_directories: includes,
)
foreach name : ['options', 'options_files', 'option_values']
  test(
    name,
    executable(
      'test_' + name,
      'test_@0@.c'.format(name),
      c_args: ['-DEXAMPLE_CONFIGURATION="@0@/systemd/raftkv.conf.example"'.format(meson.project_source_root())],
      link_with: [options_fixture, test_directories, lib_daemon, lib_base],
      dependencies: [cmocka],
      include_directories: includes,
    ),
    suite: 'unit',
  )
endforeach
test(
  'log_sink',
  executable(
    'test_log_sink',
    'test_log_sink.c',
    link_with: [lib_daemon, lib_base],
    dependencies: [cmocka, threads],
    include_directories: includes,
  ),
  suite: 'unit',
)
test(
  'lanes',
  executable(
    'test_lanes',
    'test_lanes.c',
    link_with: [lib_daemon, lib_base],
    dependencies: [cmocka, libuv, threads],
    include_directories: includes,
  ),
  suite: 'unit',
)

raft_driver = static_library(
  'raft-driver',
  'raft_driver.c',
  dependencies: [dep_proto, libraft, cmocka],
  include_directories: includes,
)
foreach name : ['configuration', 'codec', 'guard', 'hazards', 'hazards_office']
  test(
    name,
    executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: [raft_driver, lib_raft, lib_proto, lib_proto_generated, lib_base],
      dependencies: [dep_proto, libraft, libprotobuf_c, cmocka],
      include_directories: includes,
    ),
    suite: 'unit',
  )
endforeach

# what is said to the journal, as it is documented
documented_fields = custom_target(
  'documented-fields',
  output: 'documented_fields.inc',
  command: find_program('documented_fields.py'),
  depend_files: ['../documents.py', '../../man/raftkvd.8.scd'],
  capture: true,
)
journal_fields = static_library(
  'journal-fields',
  ['journal_fields.c', documented_fields],
  dependencies: cmocka,
  include_directories: includes,
)

# tls
test_certificates = static_library(
  'test_certificates',
  'test_certificates.c',
  link_with: test_directories,
  dependencies: [cmocka, openssl],
  include_directories: includes,
)
test(
  'tls',
  executable(
    'test_tls',
    'test_tls.c',
    link_with: [test_certificates, lib_tls, lib_base],
    dependencies: [cmocka, openssl, threads],
    include_directories: includes,
  ),
  suite: 'unit',
)

# proto, net, peer and api/native
net_test_libraries = [lib_native, lib_peer, journal_fields, lib_proto, lib_proto_generated, lib_base]
net_test_dependencies = [dep_proto, libuv, libprotobuf_c, cmocka, threads]
net_tests = {
  'unpack': ['test_unpack.c'],
  'versions': ['test_versions.c'],
  'frame': ['test_frame.c'],
  'send-queue': ['test_send_queue.c'],
  'link-queue': ['test_link_queue.c'],
  'client-door': ['test_client_door.c', 'test_wire.c'],
  'links': ['test_links.c', 'test_links_world.c', 'test_wire.c'],
  'links-cut': ['test_links_cut.c', 'test_links_world.c', 'test_wire.c'],
  'links-moved': ['test_links_moved.c', 'test_links_world.c', 'test_wire.c'],
  'links-incoming': ['test_links_incoming.c', 'test_links_world.c', 'test_wire.c'],
}
foreach name, sources : net_tests
  test(
    name,
    executable(
      'test-' + name,
      sources,
      link_with: net_test_libraries,
      dependencies: net_test_dependencies,
      include_directories: includes,
    ),
    suite: 'unit',
    timeout: 120,
  )
endforeach

test(
  'health',
  executable(
    'test_health',
    'test_health.c',
    link_with: [lib_proto, lib_proto_generated, lib_base],
    dependencies: [dep_proto, cmocka],
    include_directories: includes,
  ),
  suite: 'unit',
)

test(
  'encode',
  executable(
    'test_encode',
    'test_encode.c',
    link_with: [lib_proto, lib_proto_generated, lib_base],
    dependencies: [dep_proto, dep_etcd_proto, cmocka],
    include_directories: includes,
  ),
  suite: 'unit',
)

test(
  'rpc-json',
  executable(
    'test_rpc_json',
    'test_rpc_json.c',
    link_with: [lib_rpc, lib_base],
    dependencies: [dep_etcd_proto, cmocka],
    include_directories: includes,
  ),
  suite: 'unit',
)

test(
  'bus-flush',
  executable(
    'test-bus-flush',
    ['test_bus_flush.c'],
    link_with: lib_bus,
    dependencies: [libsystemd, cmocka],
    include_directories: includes,
  ),
  suite: 'unit',
  timeout: 60,
)

# links to names, with the test as the resolver
test(
  'links-names',
  executable(
    'test-links-names',
    ['test_links_names.c', 'test_links_world.c', 'test_wire.c'],
    link_with: net_test_libraries,
    dependencies: net_test_dependencies,
    include_directories: includes,
    link_args: '-Wl,--wrap=getaddrinfo',
  ),
  suite: 'unit',
  timeout: 120,
)

# service: the rules of the request path, with a member, a state machine and a host of the tests' own
service_world = static_library(
  'service-world',
  'test_service_world.c',
  link_with: journal_fields,
  dependencies: [dep_proto, cmocka],
  include_directories: includes,
)
foreach name : ['service_validate', 'service_flow', 'service_forward', 'service_execute', 'service_fairness', 'service_cluster', 'service_life', 'service_backups', 'service_inspect', 'service_joins', 'service_leases', 'service_monitor', 'service_office', 'service_operations', 'service_range_deletes', 'service_read_index', 'service_sessions', 'service_slices', 'service_stats', 'service_transactions']
  test(
    name,
    executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: [lib_service, service_world, lib_kv, lib_proto, lib_proto_generated, lib_base],
      dependencies: [dep_proto, cmocka, libprotobuf_c, threads],
      include_directories: includes,
    ),
    suite: 'unit',
  )
endforeach

documented_rights = custom_target(
  'documented-rights',
  output: 'documented_rights.inc',
  command: find_program('documented_rights.py'),
  depend_files: ['../documents.py', '../../docs/reference/permissions.md'],
  capture: true,
)
test(
  'service_rights',
  executable(
    'test_service_rights',
    ['test_service_rights.c', documented_rights],
    link_with: [lib_service, service_world, lib_kv, lib_proto, lib_proto_generated, lib_base],
    dependencies: [dep_proto, cmocka, libprotobuf_c, threads],
    include_directories: includes,
  ),
  suite: 'unit',
)

# node: what ties the rooms together, as far as it needs no member
foreach name : ['node_storage', 'node_staging']
  test(
    name,
    executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: node_rooms,
      dependencies: [dep_proto, cmocka, libraft, libprotobuf_c, libdb, threads],
      include_directories: includes,
    ),
    suite: 'unit',
  )
endforeach

# With a service, a loop and lanes of the test's own.
test(
  'node_backups',
  executable(
    'test_node_backups',
    ['test_node_backups.c', '../../src/node/transfer/backups.c', '../../src/kv/backup.c'],
    link_with: [test_state_fixture, lib_store, lib_format, lib_proto, lib_proto_generated, lib_base],
    dependencies: [dep_proto, cmocka, libraft, libprotobuf_c, libdb, threads],
    include_directories: includes,
  ),
  suite: 'unit',
)

# The bus room, on a private dbus-daemon and with a service of the tests' own.
bus_fixture = static_library(
  'bus-fixture',
  'test_bus_fixture.c',
  'test_bus_signals.c',
  dependencies: [cmocka, dep_proto, libsystemd],
  include_directories: includes,
)
foreach name : ['backups', 'callers', 'introspection', 'members', 'methods', 'node', 'operations', 'options', 'polkit', 'shares', 'unread', 'watches']
  exe = executable(
    'test_bus_' + name,
    'test_bus_@0@.c'.format(name),
    link_with: [bus_fixture, lib_bus, lib_proto_generated, lib_base],
    dependencies: [cmocka, dep_proto, libsystemd, libprotobuf_c],
    c_args: [
      '-DBUS_POLICY="@0@"'.format(meson.project_source_root() / 'dbus' / 'org.raftkv1.conf'),
      '-DBUS_PERMISSIONS="@0@"'.format(meson.project_source_root() / 'dbus' / 'permissions'),
    ],
    include_directories: includes,
  )
  if name == 'introspection'
    # Compares what is served with dbus/.
    test(
      'bus-introspection',
      find_program('test_bus_introspection.py'),
      args: [exe, bus_interfaces],
      suite: 'unit',
    )
  else
    test('bus-' + name, exe, suite: 'unit', timeout: 120)
  endif
endforeach
# end of the bus room

# raft: what drives libraft, with members in virtual time
member_world = static_library(
  'member-world',
  'member_world.c',
  link_with: journal_fields,
  dependencies: [dep_proto, libraft, cmocka],
  include_directories: includes,
)
foreach name : ['entries', 'member', 'member_changes', 'member_moves', 'member_read_index', 'member_replacement', 'member_snapshot', 'member_space', 'member_transfer', 'member_withdrawal']
  test(
    name,
    executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: [member_world, lib_raft, lib_proto, lib_proto_generated, lib_base],
      dependencies: [dep_proto, libraft, libprotobuf_c, cmocka],
      include_directories: includes,
    ),
    suite: 'unit',
  )
endforeach

# certificates
test(
  'certificate-kinds',
  executable(
    'test_certificate_kinds',
    'test_certificate_kinds.c',
    link_with: [lib_certificates, lib_base],
    dependencies: [cmocka, openssl],
    include_directories: includes,
  ),
  suite: 'unit',
)

# client: raftkvctl, and bench
foreach name : ['client', 'client_bus', 'client_tcp']
  test(
    name,
    executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: client_rooms,
      dependencies: [cmocka, dep_proto, client_dependencies],
      include_directories: includes,
    ),
    suite: 'unit',
  )
endforeach
test(
  'bench',
  executable(
    'test_bench',
    'test_bench.c',
    link_with: [lib_bench, client_rooms],
    dependencies: [cmocka, client_dependencies],
    include_directories: includes,
  ),
  suite: 'unit',
)

# addresses
test(
  'address',
  executable(
    'test_address',
    'test_address.c',
    link_with: lib_base,
    dependencies: cmocka,
    include_directories: includes,
  ),
  suite: 'unit',
)

# offline: the tools for the data directory of a stopped node
offline_world = static_library(
  'offline-world',
  'test_offline_world.c',
  dependencies: [dep_proto, libraft, cmocka],
  include_directories: includes,
)
foreach name : ['offline_disaster', 'offline_interrupted', 'offline_revision', 'offline_verify']
  test(
    name,
    executable(
      'test_' + name,
      'test_' + name + '.c',
      link_with: [offline_world, test_state_fixture, lib_offline] + node_rooms,
      dependencies: [dep_proto, cmocka, node_dependencies],
      include_directories: includes,
    ),
    suite: name == 'offline_interrupted' ? 'failing' : 'unit',
    timeout: 600,
  )
endforeach

# node: whole nodes in virtual time, whom they let in, on disks that get full
node_world = static_library(
  'node-world',
  ['node_world.c', 'node_world_disk.c', 'system_calls.c'],
  link_with: [test_directories, journal_fields],
  dependencies: [dep_proto, libraft, cmocka],
  include_directories: includes,
)
foreach name : ['copies', 'doors', 'history', 'merge', 'removal', 'space', 'streams']
  test(
    'node-' + name,
    executable(
      'test_node_' + name,
      'test_node_' + name + '.c',
      link_with: [node_world, node_rooms],
      dependencies: [cmocka, dep_proto, node_dependencies],
      include_directories: includes,
    ),
    suite: 'unit',
    timeout: 240,
  )
endforeach

# The same with the history of watches compiled once more, for its deliberate defect.
test(
  'watch-index',
  executable(
    'test_watch_index',
    'test_watch_index.c',
    link_with: [lib_service, lib_base],
    dependencies: [cmocka, dep_proto],
    include_directories: includes,
  ),
  suite: 'unit',
)

test(
  'node-watches',
  executable(
    'test_node_watches',
    ['test_node_watches.c', '../../src/service/watch/watch_history.c'],
    c_args: '-DRAFTKV_DEFECTS',
    link_with: [node_world, node_rooms],
    dependencies: [cmocka, dep_proto, node_dependencies],
    include_directories: includes,
  ),
  suite: 'unit',
  timeout: 240,
)

test(
  'pages',
  find_program('test_pages.py'),
  args: [meson.project_source_root(), raftkvd, raftkvctl, raftkv_bench],
  suite: 'unit',
)

test(
  'documents',
  find_program('test_documents.py'),
  args: meson.project_source_root(),
  suite: 'unit',
)

test(
  'service-layers',
  find_program('test_service_layers.py'),
  args: meson.project_source_root() / 'src' / 'service',
  suite: 'unit',
)

# what programs link to
foreach name : ['library', 'library_login', 'library_mirror']
  test(
    name,
    executable(
      'test_' + name,
      ['test_' + name + '.c', 'test_library_node.c'],
      link_with: [lib_library, lib_tls, lib_proto, lib_proto_generated, lib_base],
      dependencies: [cmocka, dep_proto, libprotobuf_c, openssl, threads],
      include_directories: includes,
    ),
    suite: 'unit',
    timeout: 120,
  )
endforeach
test(
  'library-symbols',
  find_program('test_library_symbols.py'),
  args: [meson.project_source_root(), libraftkv],
  suite: 'unit',
)

# what systemd reads
test(
  'units',
  find_program('test_units.py'),
  args: [raftkv_units, raftkv_catalog, files('../../src/base/message_ids.h'), raftkvd],
  suite: 'unit',
)
test(
  'start_timeout',
  executable(
    'test_start_timeout',
    'test_start_timeout.c',
    link_with: [lib_whole, lib_base],
    dependencies: [cmocka, libsystemd, libuv, threads],
    include_directories: includes,
  ),
  suite: 'unit',
)
test(
  'daemon',
  executable(
    'test_daemon',
    'test_daemon.c',
    link_with: daemon_rooms,
    dependencies: [daemon_dependencies, cmocka],
    include_directories: includes,
  ),
  suite: 'unit',
  timeout: 240,
)

test('unrun', find_program('test_unrun.py'), args: [meson.project_source_root(), meson.project_build_root()], suite: 'unit')
