# The simulator. The executable defines libc's file functions itself (calls.c).
sim_rooms = files(
  'admin.c',
  'answers.c',
  'bounds.c',
  'bursts.c',
  'calls.c',
  'clients.c',
  'copies.c',
  'disk.c',
  'faults.c',
  'figures.c',
  'handicaps.c',
  'history.c',
  'holds.c',
  'linearizability.c',
  'machine.c',
  'model.c',
  'model_deletes.c',
  'model_history.c',
  'model_leases.c',
  'model_times.c',
  'network.c',
  'old_disks.c',
  'oracle.c',
  'requests.c',
  'rights.c',
  'rot.c',
  'scrapes.c',
  'second_clusters.c',
  'sessions.c',
  'strays.c',
  'verifier.c',
  'watch_answers.c',
  'watchers.c',
  'world.c',
)
lib_sim = static_library('sim', sim_rooms, dependencies: [dep_proto, node_dependencies], include_directories: includes)
sim_link_args = '-Wl,--wrap=kv_encode_whole_ranges' # see model_deletes.c
sim_sources = files('defects.c', 'main.c', 'seed.c')
raftkv_sim = executable(
  'raftkv-sim',
  sim_sources,
  link_whole: lib_sim,
  link_args: sim_link_args,
  link_with: [node_rooms, lib_peer],
  dependencies: [dep_proto, node_dependencies],
  include_directories: includes,
)

# The same with deliberate defects to choose from (base/defect.h): these files are compiled once more, and come before
# those in the rooms' libraries.
defect_sources = []
foreach name : [
  'access_write',
  'apply',
  'checkpoints',
  'codec',
  'collect',
  'compaction',
  'copies',
  'delete_range',
  'doors',
  'entries',
  'execute_leases',
  'failover',
  'flow_control',
  'forward',
  'frame',
  'gaps',
  'guard',
  'hash',
  'known_roles',
  'leases',
  'log_open',
  'long_reads',
  'member',
  'open',
  'lsm_pages',
  'range',
  'read',
  'read_index',
  'runs',
  'second_cluster',
  'scrub_inventory',
  'scrub_record',
  'send',
  'merge_keys',
  'stage',
  'state_get',
  'state_loader',
  'state_view',
  'storage',
  'streams',
  'times',
  'transaction',
  'watch_feed',
  'watch_history',
  'watch_progress',
  'watches',
  'withdrawal',
  'write',
  'write_queue',
]
  defect_sources += files('defects/@0@.c'.format(name))
endforeach
raftkv_sim_defects = executable(
  'raftkv-sim-defects',
  [sim_sources, defect_sources],
  c_args: ['-DRAFTKV_DEFECTS'],
  link_whole: lib_sim,
  link_args: sim_link_args,
  link_with: [node_rooms, lib_peer],
  dependencies: [dep_proto, node_dependencies],
  include_directories: includes,
)

# Each seed takes about 0.4 s of CPU time.
foreach range : ['1..30', '31..200', '201..400']
  test(
    'seeds-' + range.replace('..', '-'),
    raftkv_sim,
    args: ['--quiet', '--seeds=' + range],
    suite: range == '1..30' ? 'sim' : ['sim', 'without-sanitizers'],
    timeout: 300,
  )
endforeach
test('replay', find_program('test_replay.sh'), args: raftkv_sim, suite: ['sim', 'without-sanitizers'], timeout: 120)
test(
  'regressions',
  find_program('test_regressions.sh'),
  args: [raftkv_sim, files('regressions')],
  suite: ['sim', 'without-sanitizers'],
  timeout: 300,
)

# The defects, and the seeds that are run at most until one is found: at least five times what the worst of six ranges
# took (docs/internals/testing.md), because every change of the code shifts what a seed does. After the number come the faults that are
# wanted, where all of them together take longer.
foreach defect, how : {
  'acknowledge-before-flush': ['30'],
  'vote-not-synced': ['30'],
  'stale-read': ['60', '--faults=pause,block'],
  'read-index-without-round': ['150', '--seconds=20', '--faults=split,drift'],
  'apply-above-durable': ['30'],
  'skip-barrier': ['100'],
  'change-in-the-middle': ['30'],
  'lost-truncate': ['50'],
  'torn-tail-accepted': ['150', '--faults=tear'],
  'damage-accepted': ['30'],
  'write-sent-twice': ['200'],
  'cut-before-flush': ['50'],
  'manifest-before-files': ['30', '--faults=crash,crash-all'],
  'scrub-ignores-pages': ['100'],
  'damage-forgotten': ['30'],
  'switch-not-atomic': ['400', '--faults=crash,lag'],
  'log-not-reset': ['100', '--faults=crash,lag'],
  'view-sees-later-writes': ['300', '--faults=slow,lag'],
  'removed-counts': ['400', '--faults=slow,block,heal'],
  'wiped-under-old-id': ['700', '--faults=wipe,crash,block'],
  'cache-without-limit': ['30'],
  'window-without-limit': ['150', '--faults=lag'],
  'copy-takes-part': ['100', '--faults=copy'],
  'second-cluster-serves': ['30', '--faults=bootstrap'],
  'runs-forgotten': ['100', '--faults=old'],
  'scrape-waits-for-disk': ['30', '--faults=slow'],
  'hung-leader-stays': ['60', '--seconds=5'],
  'differing-leader-stays': ['60', '--seconds=5'],
  'slow-disks-circle': ['60', '--seconds=5'],
  'transaction-in-part': ['30'],
  'slice-reads-latest': ['100'],
  'hold-ignored': ['200'],
  'writes-in-order-of-arrival': ['100'],
  'nested-compare-after-writes': ['30'],
  'range-end-included': ['30'],
  'write-deferred-like-a-read': ['30'],
  'watch-skips-at-the-switch': ['60'],
  'watch-silent-without-leader': ['60'],
  'lease-kept-by-its-old-end': ['60'],
  'renewal-without-round': ['150', '--faults=pause,block'],
  'renewal-keeps-saved-expiry': ['100'],
  'answers-not-in-snapshots': ['60', '--faults=lag'],
  'history-not-in-snapshots': ['60', '--faults=lag'],
  'time-runs-backwards': ['100'],
  'gap-hides-deletes': ['200'],
  'range-removed-late': ['200'],
  'progress-while-behind': ['60'],
  'delete-hidden-by-put': ['500'],
  'allowed-by-older-roles': ['100'],
  'old-roles-trusted': ['600'],
  'hash-of-latest-revision': ['400'],
  'frozen-table-not-read': ['30'],
  'merge-drops-tombstones': ['30'],
  'farewell-to-all': ['2000', '--seconds=10', '--faults=stop,break,block,heal'],
}
  options = []
  foreach option : how
    if option.startswith('--')
      options += option
    else
      options += '--seeds=1..' + option
    endif
  endforeach
  test(
    'finds-' + defect,
    raftkv_sim_defects,
    args: ['--quiet', '--until-found', '--defect=' + defect, options],
    suite: ['sim', 'without-sanitizers'],
    timeout: 600,
  )
endforeach

if cmocka.found()
  test_failover = executable(
    'test_failover',
    ['test_failover.c', 'defects/failover.c'],
    c_args: ['-DRAFTKV_DEFECTS'],
    link_whole: lib_sim,
    link_args: sim_link_args,
    link_with: [node_rooms, lib_peer],
    dependencies: [cmocka, dep_proto, node_dependencies],
    include_directories: includes,
  )
  foreach voters : ['3', '5']
    test('failover-' + voters, test_failover, args: voters, suite: 'sim', timeout: 120)
  endforeach
  test(
    'linearizability',
    executable(
      'test_linearizability',
      ['test_linearizability.c', 'linearizability.c'],
      link_with: lib_base,
      dependencies: cmocka,
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 120,
  )
  test(
    'wipe',
    executable(
      'test_wipe',
      'test_wipe.c',
      link_whole: lib_sim,
      link_args: sim_link_args,
      link_with: [node_rooms, lib_peer],
      dependencies: [cmocka, dep_proto, node_dependencies],
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 120,
  )
  test(
    'torn-pages',
    executable(
      'test_torn_pages',
      ['test_torn_pages.c', 'calls.c', 'disk.c', 'world.c'],
      link_with: [test_state_fixture, lib_store, lib_format, lib_base],
      dependencies: [cmocka, libdb, threads],
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 300,
  )
endif
