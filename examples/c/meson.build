# The package libraftkv-dev ships this example as source. It is built here so that it is tested.
executable('leader', 'leader.c', link_with: libraftkv, include_directories: include_directories('../../src/library'))
