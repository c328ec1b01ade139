# What a request costs in instructions, which a busy machine does not change.
hot_path = executable(
  'hot_path',
  'hot_path.c',
  link_with: [support['node_world'], node_libraries],
  dependencies: [cmocka, dep_proto, node_dependencies],
  include_directories: includes,
)
test(
  'cost',
  find_program('test_cost.py'),
  args: hot_path,
  suite: 'cost',
  timeout: 240,
)
