cmocka = dependency('cmocka', required: false)
subdir('support')
subdir('defects')

# Only the simulator's programs use the shared libraft, which is therefore listed before the static one here. Through
# LD_LIBRARY_PATH, scripts/test replaces the shared library with a build that has assertions. The other tests use the
# static library, as the shipped programs do.
shipped_dependencies = node_dependencies
node_dependencies = [dependency('raft', static: false)] + shipped_dependencies
subdir('sim')
node_dependencies = shipped_dependencies
test('fortified-calls', find_program('sim/test_fortified_calls.py'), args: raftkv_sim, suite: ['sim', 'without-sanitizers'])
subdir('sim/library')

if cmocka.found()
  subdir('unit')
  subdir('cost')
endif
subdir('lib/programs')
subdir('fuzz')

# A plain `meson test` takes a few minutes. Its last lines name what it leaves out.
add_test_setup('quick', exclude_suites: ['cost', 'failing', 'fuzz', 'sim'], is_default: true)
add_test_setup('all', exclude_suites: 'left-out')
left_out = ['simulator, faults and cost - add --setup=all', 'clusters of real nodes - run scripts/test']
if not cmocka.found()
  left_out += 'unit tests - install cmocka'
endif
foreach name : left_out
  test(name, find_program('sh'), args: ['-c', 'exit 77'], suite: 'left-out', priority: -1, is_parallel: false)
endforeach
