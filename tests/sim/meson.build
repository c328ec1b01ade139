# The simulator. The executable defines libc's file functions itself (calls.c).
sim_library_sources = files(
  'admin.c',
  'advice.c',
  'answers.c',
  'archiver.c',
  'bounds.c',
  'bursts.c',
  'calls.c',
  'clients.c',
  'copies.c',
  'damage.c',
  'disk.c',
  'excuses.c',
  'faults.c',
  'figures.c',
  'images.c',
  'impairments.c',
  'last_backups.c',
  'replaced_clusters.c',
  'ledger.c',
  'history.c',
  'holds.c',
  'linearizability.c',
  'machine.c',
  'model.c',
  'model_deletes.c',
  'model_history.c',
  'model_leases.c',
  'model_times.c',
  'names.c',
  'network.c',
  'old_disks.c',
  'oracle.c',
  'outages.c',
  'own_reads.c',
  'probes.c',
  'requests.c',
  'rights.c',
  'rot.c',
  'scrapes.c',
  'second_clusters.c',
  'serving.c',
  'sessions.c',
  'strays.c',
  'streams.c',
  'survivors.c',
  'symptom.c',
  'trickles.c',
  'verifier.c',
  'watch_answers.c',
  'watchers.c',
  'world.c',
)
lib_sim = static_library('sim', sim_library_sources, link_with: lib_fake_host, dependencies: [dep_proto, node_dependencies])
sim_link_args = '-Wl,--wrap=kv_encode_whole_ranges' # see model_deletes.c
lib_sim_main = static_library('sim-main', ['main.c', 'seed.c'], dependencies: [dep_proto, node_dependencies])
raftkv_sim = executable(
  'raftkv-sim',
  ['../defects/defects.c', '../defects/empty_list.c'],
  include_directories: includes,
  link_whole: [lib_sim_main, lib_sim],
  link_args: sim_link_args,
  link_with: [node_libraries, lib_peer],
  dependencies: [dep_proto, node_dependencies],
)

raftkv_sim_defects = executable(
  'raftkv-sim-defects',
  objects: defect_objects['simulator'],
  build_by_default: not get_option('fuzz'),
  link_whole: [lib_sim_main, lib_sim],
  link_args: sim_link_args,
  link_with: [node_libraries, lib_peer],
  dependencies: [dep_proto, node_dependencies],
)
lib_scenario = static_library(
  'scenario',
  ['scenario_main.c', 'scenario.c'],
  dependencies: [dep_proto, node_dependencies],
  include_directories: includes,
)
scenario_options = {
  'link_whole': [lib_scenario, lib_sim],
  'link_args': sim_link_args,
  'link_with': [node_libraries, lib_peer],
  'dependencies': [dep_proto, node_dependencies],
  'include_directories': includes,
}

# Each seed takes about 0.4 s of CPU time.
foreach first : range(1, 420, 10)
  test(
    'seeds-@0@-@1@'.format(first, first + 9),
    raftkv_sim,
    args: ['--quiet', '--seeds=@0@..@1@'.format(first, first + 9)],
    suite: ['sim'] + (first < 80 ? [] : 'without-sanitizers') + (first < 120 or first > 400 ? [] : 'long'),
    timeout: 120,
  )
endforeach
# These seeds reach rare states: a forgotten successor, a refused one, a missed promotion, a removal that is not known
# to be committed, a removed majority, and an overwritten one. A change of the code may shift what a seed does.
foreach seed : ['12', '238', '94', '201', '6676', '339191076']
  test('images-' + seed, raftkv_sim, args: ['--quiet', '--images', '--seed=' + seed], suite: 'sim', timeout: 120)
endforeach
# Runs enough seeds with disk images to check that only a small fraction of them needs an excuse.
test('images', raftkv_sim, args: ['--quiet', '--images', '--seeds=1001..1050'], suite: ['sim', 'without-sanitizers'], timeout: 300)
test('replay', find_program('test_replay.sh'), args: raftkv_sim, suite: ['sim', 'without-sanitizers'], timeout: 120)

# The search for each deliberate defect tries this many seeds.
search_seeds = 3000
search_options = {'suite': ['sim', 'without-sanitizers'], 'timeout': 300}
# A build for fuzzing has sanitizers, which make a search too slow.
foreach defect : get_option('fuzz') ? [] : defects_of['simulator']
  seeds = '--seeds=@0@..@1@'.format(defect['seed'], defect['seed'].to_int() + search_seeds)
  options = ['--quiet', '--defect=' + defect['name'], seeds, '--symptom=' + defect['symptom'], defect['options']]
  test('finds-' + defect['name'], raftkv_sim_defects, args: options, kwargs: search_options)
endforeach

# Each scenario runs this many seeds without a defect, and must find at least one defect.
scenarios = {
  'backlogs': {'seeds': 12},
  'clocks': {'seeds': 10},
  'first_node': {'seeds': 12},
  'first_start': {'seeds': 60},
  'full_member': {'seeds': 6},
  'handovers': {'seeds': 10},
  'idle_leases': {'seeds': 6},
  'keys_with_a_ttl': {'seeds': 10},
  'lagging': {'seeds': 6},
  'large_deletes': {'seeds': 6},
  'late_return': {'seeds': 6},
  'lease_limit': {'seeds': 2},
  'leftovers': {'seeds': 16},
  'lone_starts': {'seeds': 10},
  'overload': {'seeds': 6},
  'quick_restarts': {'seeds': 10},
  'quotas': {'seeds': 10},
  'rare_moments': {'seeds': 12},
  'remaining_voters': {'seeds': 8},
  'repairs': {'seeds': 20, 'sources': ['scenarios/needed_voters.c', 'scenarios/rollbacks.c']},
  'reservations': {'seeds': 20},
  'restored_start': {'seeds': 20},
  'retention': {'seeds': 10},
  'logged_writes': {'seeds': 6},
  'shared_leases': {'seeds': 10},
  'single_writes': {'seeds': 6},
  'slow_follower': {'seeds': 1},
  'slow_leader': {'seeds': 12},
  'slow_links': {'seeds': 12},
  'stuck_turns': {'seeds': 1},
  'taken_addresses': {'seeds': 6},
  'updated_addresses': {'seeds': 10},
}
foreach name, row : scenarios
  sources = ['scenarios' / name + '.c', row.get('sources', [])]
  scenario = executable('test_' + name, sources, objects: defect_objects[name], kwargs: scenario_options)
  test(name.replace('_', '-'), scenario, args: ['1', row['seeds'].to_string()], suite: ['sim', 'scenario'], timeout: 300)
  foreach defect : defects_of[name]
    seeds = [defect['seed'], (defect['seed'].to_int() + search_seeds).to_string()]
    test('finds-' + defect['name'], scenario, args: [seeds, defect['name'], defect['symptom']], kwargs: search_options)
  endforeach
endforeach

if cmocka.found()
  test_failover = executable(
    'test_failover',
    'test_failover.c',
    objects: defect_objects['failover'],
    link_whole: lib_sim,
    link_args: sim_link_args,
    link_with: [node_libraries, lib_peer],
    dependencies: [cmocka, dep_proto, node_dependencies],
    include_directories: includes,
  )
  foreach voters : ['3', '5']
    test('failover-' + voters, test_failover, args: voters, suite: 'sim', timeout: 120)
  endforeach
  test(
    'invitations',
    executable(
      'test_invitations',
      ['removals.c', 'revocations.c', 'test_invitations.c'],
      objects: defect_objects['invitations'],
      link_whole: lib_sim,
      link_args: sim_link_args,
      link_with: [support['fake_signer'], node_libraries, lib_peer],
      dependencies: [cmocka, dep_proto, node_dependencies],
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 120,
  )
  test(
    'linearizability',
    executable(
      'test_linearizability',
      'test_linearizability.c',
      objects: lib_sim.extract_objects('linearizability.c'),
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
      link_with: [node_libraries, lib_peer],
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
      'test_torn_pages.c',
      objects: lib_sim.extract_objects('calls.c', 'disk.c', 'symptom.c', 'world.c'),
      link_with: [support['state'], lib_store, lib_format, lib_cluster, lib_base],
      dependencies: [cmocka, libdb, threads],
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 300,
  )
endif
