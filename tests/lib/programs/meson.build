# For test_disk_errors.py and test_migration.py.
shared_module('failing-disk', 'failing_disk.c', name_prefix: '', dependencies: cc.find_library('dl', required: false))

# For test_ballast.py.
shared_module('other-file-system', 'other_file_system.c', name_prefix: '', dependencies: cc.find_library('dl', required: false))

# For test_library.py.
executable(
  'library-user',
  'library_user.c',
  link_with: libraftkv,
  include_directories: include_directories('../../../src/library'),
)
executable(
  'library-holder',
  'library_holder.c',
  link_with: libraftkv,
  include_directories: include_directories('../../../src/library'),
)

# For test_blocking_holders.py.
executable(
  'blocking-holder',
  'blocking_holder.c',
  link_with: libraftkv,
  include_directories: include_directories('../../../src/library'),
)

# For test_openssl.py.
executable(
  'own-allocator',
  'own_allocator.c',
  link_with: libraftkv,
  dependencies: openssl,
  include_directories: include_directories('../../../src/library'),
)

# For test_client_networks.py.
executable(
  'library-resident',
  'library_resident.c',
  link_with: libraftkv,
  include_directories: include_directories('../../../src/library'),
)

# For lib/console.py.
executable(
  'library-console',
  'library_console.c',
  link_with: libraftkv,
  include_directories: include_directories('../../../src/library'),
)

# For lib/residents.py.
executable(
  'library-reader',
  'library_reader.c',
  link_with: libraftkv,
  include_directories: include_directories('../../../src/library'),
)

# For test_wrong_clocks.py and others. Programs without sanitizers, such as strace, load it too.
shared_module('wrong-clock', 'wrong_clock.c', name_prefix: '', c_args: '-fno-sanitize=all')

# For test_library.py.
shared_module('paced-clock', 'paced_clock.c', name_prefix: '')

# For test_http.py and test_rpc.py.
shared_module('queue-option', 'queue_option.c', name_prefix: '')
executable(
  'rpc-server',
  ['rpc_server.c', '../../support/net/without_clients.c'],
  link_with: [lib_rpc, lib_proto, lib_cluster, lib_base],
  dependencies: [dep_etcd_proto, libprotobuf_c, libuv],
  include_directories: includes,
)

# For test_handshakes.py.
shared_module('held-signatures', 'held_signatures.c', name_prefix: '', dependencies: cc.find_library('dl', required: false))

# For lib/machines.py.
shared_module('lost-answers', 'lost_answers.c', name_prefix: '', dependencies: openssl, c_args: '-fno-sanitize=all')

# For test_outages.py.
executable('service-manager', 'service_manager.c', dependencies: libsystemd)

# For test_pull_faults.py.
shared_module('pull-faults', 'pull_faults.c', name_prefix: '', c_args: '-fno-sanitize=all')

# For test_random_rollouts.py.
executable(
  'raftkvctl-defects',
  '../../../src/raftkvctl/raftkvctl.c',
  objects: [defect_objects['rollouts'], defect_from_environment],
  link_with: client_libraries,
  dependencies: [dep_proto, client_dependencies],
  include_directories: includes,
)

# For lib/cluster.py, which loads it into programs without the sanitizer too.
if get_option('b_sanitize') == 'thread'
  shared_module('visible-close', 'visible_close.c', name_prefix: '', c_args: '-fno-sanitize=all', link_args: '-fno-sanitize=all')
  reused_descriptor = executable(
    'reused-descriptor',
    'reused_descriptor.c',
    link_with: lib_base,
    dependencies: [libuv, threads],
    include_directories: includes,
  )
  # A relative name, because the loader splits a path at its spaces.
  test('reused-descriptor', reused_descriptor, env: ['LD_PRELOAD=./visible-close.so'], workdir: meson.current_build_dir(), suite: 'unit')
endif
