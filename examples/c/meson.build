# The package libraftkv-dev ships these examples as source. They are built here so that they are tested.
example_options = {'link_with': libraftkv, 'include_directories': include_directories('../../src/library')}
executable('leader', 'leader.c', kwargs: example_options)
executable('service', 'service.c', dependencies: libsystemd, kwargs: example_options)
