# A row declares test programs that are built in the same way. The test NAME has the source FOLDER/test_NAME.c and the program
# tests/unit/test_NAME in the build directory, both with underscores in place of dashes.
#
#   folder, names   required
#   link            libraries of tests/support and src; a fake comes before the library whose functions it replaces
#   whole           libraries that replace functions of libc
#   suite, timeout  'unit' and 120 s by default
#   sources, objects, dependencies, c_args, link_args   as for executable()

root = meson.project_source_root()
proto_libraries = [lib_proto, lib_proto_generated, lib_cluster, lib_base]
store_libraries = [lib_store, lib_format, proto_libraries]
net_libraries = [lib_native, lib_peer, support['links'], proto_libraries]
service_libraries = [lib_service, support['service_world'], lib_kv, store_libraries]
service_wraps = ['-Wl,--wrap=kv_get,--wrap=kv_list,--wrap=kv_read_transaction']
bus_libraries = [support['bus'], lib_bus, lib_proto_generated, lib_cluster, lib_base]

failing_wraps = []
foreach name : ['malloc', 'calloc', 'realloc', 'vasprintf', 'db_env_create', 'db_create']
  failing_wraps += '-Wl,--wrap=' + name
endforeach

unit_tests = [
  {
    'folder': 'api',
    'names': [
      'bus-backups', 'bus-callers', 'bus-members', 'bus-methods', 'bus-node', 'bus-operations', 'bus-options', 'bus-polkit',
      'bus-shares', 'bus-unread', 'bus-watches',
    ],
    'link': bus_libraries,
    'c_args': ['-DBUS_FILES="@0@/dbus"'.format(root)],
    'on_broker': true,
  },
  {'folder': 'api', 'names': ['bus-flush'], 'link': [lib_bus, lib_cluster, lib_base]},
  {'folder': 'api', 'names': ['client-door'], 'link': net_libraries},
  {'folder': 'api', 'names': ['rpc-json'], 'link': [lib_rpc, lib_cluster, lib_base], 'dependencies': dep_etcd_proto},
  {
    'folder': 'api',
    'names': ['rpc-pieces'],
    'sources': ['../support/net/without_clients.c'],
    'link': [lib_rpc, client_libraries],
    'dependencies': [dep_etcd_proto, client_dependencies, libuv],
  },

  {
    'folder': 'archive',
    'names': ['archive_files', 'archive_replay'],
    'sources': 'archive/fixture.c',
    'link': [support['directories'], lib_archive, lib_format, proto_libraries],
  },

  {'folder': 'base', 'names': ['address', 'allocator', 'crc32c', 'moment', 'persistent-tree', 'released-phrases', 'sorter'], 'link': lib_base},
  {'folder': 'turn', 'names': ['turn'], 'link': [lib_turn, proto_libraries]},
  {'folder': 'cluster', 'names': ['invitation-token'], 'link': [lib_cluster, lib_base]},
  {'folder': 'base', 'names': ['file'], 'link': [support['directories'], lib_cluster, lib_base]},

  {
    'folder': 'client',
    'names': ['subscription'],
    'link': [bus_libraries, client_libraries],
    'dependencies': client_dependencies,
    'on_broker': true,
  },
  {'folder': 'client', 'names': ['client', 'client_bus', 'client_tcp'], 'link': client_libraries, 'dependencies': client_dependencies},
  {'folder': 'client', 'names': ['plan'], 'link': client_libraries, 'dependencies': client_dependencies},
  {'folder': 'client', 'names': ['bench'], 'link': [lib_bench, client_libraries], 'dependencies': client_dependencies},
  {
    'folder': 'client',
    'names': ['bench-rate'],
    'link': [lib_bench, client_libraries],
    'dependencies': client_dependencies,
    'link_args': '-Wl,--wrap=clock_gettime,--wrap=epoll_pwait2,--wrap=endpoint_reach',
  },

  {
    'folder': 'daemon',
    'names': ['option_values', 'options', 'options_files', 'shared_options'],
    'link': [support['options'], lib_daemon, lib_cluster, lib_base],
    'c_args': '-DEXAMPLE_CONFIGURATION="@0@/systemd/raftkv.conf.example"'.format(root),
  },
  {'folder': 'daemon', 'names': ['lanes', 'log_sink'], 'link': [lib_daemon, lib_cluster, lib_base]},
  {'folder': 'daemon', 'names': ['start_timeout'], 'link': [lib_whole, lib_cluster, lib_base]},
  {'folder': 'daemon', 'names': ['daemon'], 'link': daemon_libraries, 'timeout': 240},

  {'folder': 'etcd_command', 'names': ['etcd-settings'], 'link': lib_etcd_settings},

  {
    'folder': 'kv',
    'names': ['kv', 'kv_access', 'kv_change_page', 'kv_events', 'kv_gaps', 'kv_history', 'kv_invitations', 'kv_lease_model', 'kv_leases', 'kv_range_deletes', 'kv_reader', 'kv_rules', 'kv_salvage', 'kv_transactions'],
    'link': [support['kv'], lib_kv, store_libraries],
  },
  {'folder': 'kv', 'names': ['kv_interests'], 'link': [lib_kv, lib_cluster, lib_base]},

  {
    'folder': 'library',
    'names': ['library', 'library_line', 'library_login', 'library_mirror', 'library_probe'],
    'link': [support['library_node'], lib_library, lib_config, lib_tls, proto_libraries],
  },

  {'folder': 'net', 'names': ['frame', 'send-queue', 'turns'], 'link': net_libraries},

  {'folder': 'node', 'names': ['node_backups', 'node_staging', 'node_storage'], 'link': [support['fake_host'], support['state'], node_libraries]},
  {
    'folder': 'node',
    'names': [
      'node-copies', 'node-creation', 'node-doors', 'node-history', 'node-merge', 'node-orders', 'node-removal', 'node-space',
      'node-streams',
    ],
    'link': [support['node_world'], node_libraries],
    'timeout': 240,
  },
  {
    'folder': 'node',
    'names': ['node-watches'],
    'objects': defect_objects['node-watches'],
    'link': [support['node_world'], node_libraries],
    'timeout': 240,
  },

  {'folder': 'offline', 'names': ['etcd_snapshot'], 'link': [lib_etcd_sample, lib_backup_source, proto_libraries]},
  {
    'folder': 'offline',
    'names': ['offline_disaster', 'offline_revision', 'offline_verify'],
    'link': [support['offline_world'], lib_offline, node_libraries],
    'timeout': 600,
  },
  {
    'folder': 'offline',
    'names': ['offline_interrupted'],
    'link': [support['offline_world'], lib_offline, node_libraries],
    'suite': 'failing',
    'timeout': 600,
  },

  {'folder': 'peer', 'names': ['link-queue', 'links', 'links-cut', 'links-incoming', 'links-moved'], 'link': net_libraries},
  {'folder': 'peer', 'names': ['links-names'], 'link': net_libraries, 'link_args': '-Wl,--wrap=getaddrinfo'},
  {
    'folder': 'peer',
    'names': ['links-probes'],
    'sources': ['../support/net/fake_network.c', '../support/net/fake_network_unused.c'],
    'link': [lib_peer, proto_libraries],
  },

  {'folder': 'proto', 'names': ['health', 'unpack', 'versions'], 'link': proto_libraries},
  {'folder': 'proto', 'names': ['encode'], 'link': proto_libraries, 'dependencies': dep_etcd_proto},

  {
    'folder': 'raft',
    'names': ['codec', 'configuration', 'group_commit', 'guard', 'hazards', 'hazards_office', 'lineage'],
    'link': [support['raft_driver'], lib_raft, proto_libraries],
  },
  {
    'folder': 'raft',
    'names': [
      'entries', 'member', 'member_changes', 'member_moves', 'member_read_index', 'member_replacement', 'member_snapshot',
      'member_space', 'member_transfer', 'member_withdrawal',
    ],
    'link': [support['member_world'], lib_raft, proto_libraries],
  },
  {
    'folder': 'raft',
    'names': ['older_libraft'],
    'link': [support['member_world'], lib_raft, proto_libraries],
    'link_args': '-Wl,--wrap=raft_step',
  },

  {
    'folder': 'service',
    'names': [
      'service_backups', 'service_cluster', 'service_cold_reads', 'service_condition', 'service_execute', 'service_fairness', 'service_flow',
      'service_forward', 'service_inspect', 'service_joins', 'service_leases', 'service_life', 'service_monitor', 'service_office',
      'service_operations', 'service_range_deletes', 'service_read_index', 'service_sessions', 'service_slices', 'service_stats',
      'service_streams', 'service_transactions', 'service_validate',
    ],
    'link': service_libraries,
    'link_args': service_wraps,
  },
  {
    'folder': 'service',
    'names': ['service_access', 'service_guests', 'service_rights'],
    'sources': ['service/text_request.c', documented['rights']],
    'link': [support['fake_signer'], service_libraries],
    'link_args': service_wraps,
  },
  {'folder': 'service', 'names': ['watch-index'], 'link': [lib_service, lib_cluster, lib_base]},

  {'folder': 'store', 'names': ['directory', 'log', 'log_cut', 'log_cut_damage', 'log_damage', 'log_full'], 'link': store_libraries},
  {
    'folder': 'store',
    'names': [
      'backup', 'backup_verify', 'ballast', 'log_start', 'set_aside', 'snapshot', 'snapshot_chunk', 'snapshot_stage', 'snapshot_walk',
      'state', 'state_damage', 'state_merge', 'state_model', 'state_pages', 'state_salvage', 'state_shared', 'state_values', 'state_views',
    ],
    'whole': support['system_calls'],
    'link': [support['state'], store_libraries],
    'timeout': 240,
  },
  {
    'folder': 'store',
    'names': ['failing-directory', 'failing-log', 'failing-restore', 'failing-snapshot', 'failing-stage', 'failing-state'],
    'whole': support['system_calls'],
    'link': [support['failing'], store_libraries],
    'link_args': failing_wraps,
    'suite': 'failing',
    'timeout': 1800,
  },

  {'folder': 'tls', 'names': ['tls'], 'link': [support['certificates'], lib_tls, lib_cluster, lib_base]},
  {'folder': 'tls', 'names': ['certificate-kinds'], 'link': [lib_certificates, lib_cluster, lib_base]},
]

unoptimized = ['-O0', '-U_FORTIFY_SOURCE'] # halves the time to compile them
foreach row : unit_tests
  foreach name : row['names']
    program = 'test_' + name.underscorify()
    sources = [row['folder'] / program + '.c', row.get('sources', [])]
    options = {
      'dependencies': [test_dependencies, row.get('dependencies', [])],
      'link_args': row.get('link_args', []),
      'link_whole': row.get('whole', []),
      'link_with': row['link'],
    }
    built = executable(program, sources, objects: row.get('objects', []), c_args: [unoptimized, row.get('c_args', [])], kwargs: options)
    if row.get('on_broker', false)
      test(
        name + '-on-broker',
        built,
        # Only bus-watches runs with sanitizers too, because it reaches all the code that is specific to the broker.
        suite: name == 'bus-watches' ? 'unit' : ['unit', 'without-sanitizers'],
        timeout: 120,
        env: {'RAFTKV_DBUS_BROKER': root / 'tests/support/net/dbus_broker.py'},
      )
    endif
    test(
      name,
      built,
      suite: row.get('suite', 'unit'),
      timeout: row.get('timeout', 120),
      env: {'XDG_STATE_HOME': meson.current_build_dir() / 'state'}, # keeps the user's records of replaced clusters out
    )
    # Test the deliberate defects that are too rare for the simulator's seeds. Skip rows with `objects`, whose programs link and test their
    # own defects.
    if name in defects_of and 'objects' not in row and not get_option('fuzz')
      with_defects = executable(
        program + '_with_defects',
        sources,
        objects: [defect_objects[name], defect_from_environment],
        c_args: unoptimized,
        kwargs: options,
      )
      foreach defect : defects_of[name]
        test(
          'finds-' + defect['name'],
          find_program('../support/fails_with.py'),
          args: [with_defects, files(sources[0]), defect['options'], defect['symptom']],
          env: {'DEFECT': defect['name']},
          suite: 'unit',
          timeout: row.get('timeout', 120),
        )
      endforeach
    endif
  endforeach
endforeach

# Tests in Python. The table below maps each name to its folder and arguments.
bus_introspection = executable(
  'test_bus_introspection',
  'api/test_bus_introspection.c',
  link_with: bus_libraries,
  dependencies: test_dependencies,
)
foreach name, row : {
  'affected': ['project', [root, meson.project_build_root()]],
  'bus-introspection': ['api', [bus_introspection, bus_interfaces]],
  'documents': ['project', root],
  'folders': ['project', [root]],
  'function-names': ['project', root],
  'kv-layers': ['kv', root / 'src/kv'],
  'library-header': ['library', root],
  'library-symbols': ['library', [root, libraftkv]],
  'overrides': ['project', [meson.project_build_root(), raftkvd, raftkvctl, raftkv_bench, raftkv_etcd, raftkv_rotate]],
  'pages': ['project', [root, raftkvd, raftkvctl, raftkv_bench, raftkv_etcd]],
  'scripts': ['project', root],
  'service-layers': ['service', root / 'src/service'],
  'units': ['project', [raftkv_units, raftkv_catalog, files('../../src/base/message_ids.h'), raftkvd]],
  'unrun': ['project', [root, meson.project_build_root()]],
}
  test(name, find_program(row[0] / 'test_@0@.py'.format(name.underscorify())), args: row[1], suite: ['unit', 'without-sanitizers'])
endforeach
test('references', find_program(root / 'scripts/references'), args: '--check', suite: ['unit', 'without-sanitizers'])
