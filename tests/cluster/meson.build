# For test_disk_errors.py.
shared_module('failing-disk', 'failing_disk.c', name_prefix: '', dependencies: cc.find_library('dl', required: false))

# For test_library.py.
executable(
  'library-user',
  'library_user.c',
  link_with: libraftkv,
  include_directories: include_directories('../../src/library'),
)
executable(
  'library-holder',
  'library_holder.c',
  link_with: libraftkv,
  include_directories: include_directories('../../src/library'),
)
