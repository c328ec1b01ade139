# The limit that the kernel and the disk set for one client; not installed.
executable('floor', 'floor.c')

# For the scenario slow-disk of compare; not installed.
shared_module('slow-disk', 'slow_disk.c', name_prefix: '')

# For the scenario crowd of compare, and for tests; not installed.
shared_module('loop-turns', 'loop_turns.c', name_prefix: '')

# For the scenarios slow-syncs and slow-leader of compare; not installed.
executable('slow-sync', 'slow_sync.c', dependencies: dependency('threads'))

# For fleet; not installed.
if not portable
  executable(
    'fleet-clients',
    'fleet-clients.c',
    link_with: libraftkv,
    include_directories: include_directories('../src/library'),
  )
  shared_module('slow-handshake', 'slow_handshake.c', name_prefix: '')
endif

# For bus; not installed.
executable(
  'bus-calls',
  'bus-calls.c',
  link_with: libraftkv,
  dependencies: libsystemd,
  include_directories: include_directories('../src/library'),
)

# For cost-growth; not installed.
executable(
  'library-jobs',
  'library-jobs.c',
  link_with: libraftkv,
  include_directories: include_directories('../src/library'),
)

# For copies; not installed.
count_copies = shared_module('count-copies', 'count_copies.c', name_prefix: '', c_args: '-fno-builtin')

# The other sides of the comparison; not installed.
if get_option('etcd_bench').allowed()
  lib_etcd_bench = static_library(
    'etcd-bench',
    'etcd_channel.c',
    dependencies: [dep_etcd_proto, openssl],
    include_directories: includes,
  )
  etcd_benches = []
  foreach name : ['etcd-bench', 'kubernetes-bench']
    etcd_benches += executable(
      name,
      name + '.c',
      link_with: [lib_etcd_bench, lib_bench, client_libraries],
      dependencies: [dep_etcd_proto, client_dependencies],
      include_directories: includes,
    )
  endforeach
  executable(
    'zookeeper-bench',
    'zookeeper-bench.c',
    link_with: [lib_bench, client_libraries],
    dependencies: [dep_proto, client_dependencies],
    include_directories: includes,
  )
endif
