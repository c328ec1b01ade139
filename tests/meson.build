cmocka = dependency('cmocka', required: false)
subdir('support')

# Only the simulator's programs use the shared libraft, which precedes the static one here. scripts/test replaces it with a build that
# has assertions, through LD_LIBRARY_PATH, while the other tests run the library that is shipped.
shipped_dependencies = node_dependencies
node_dependencies = [dependency('raft', static: false)] + shipped_dependencies
subdir('sim')
node_dependencies = shipped_dependencies

if cmocka.found()
  subdir('unit')
  subdir('cost')
endif
subdir('lib/programs')
subdir('fuzz')
