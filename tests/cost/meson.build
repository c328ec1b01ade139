# What a request costs in instructions, which a busy machine does not change.
hot_path = executable(
  'hot_path',
  ['etcd_calls.c', 'hot_path.c'],
  link_with: [support['node_world'], lib_etcd, node_libraries, client_libraries],
  dependencies: [cmocka, dep_proto, dep_etcd_proto, node_dependencies, client_dependencies, libuv],
  include_directories: includes,
)
test_cost = find_program('test_cost.py')
run_target('record-cost', command: [test_cost, hot_path, '--record'])
test(
  'cost',
  test_cost,
  args: hot_path,
  suite: 'cost',
  timeout: 240,
)

if get_option('etcd_bench').allowed()
  test(
    'copies',
    find_program('test_copies.py'),
    args: [files('../../bench/copies'), meson.project_build_root()],
    depends: [raftkvd, raftkvctl, count_copies, etcd_benches],
    suite: 'cost',
    timeout: 240,
  )
endif
