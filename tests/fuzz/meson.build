# Fuzz targets, for clang's libFuzzer; README.md says how to run them. Only with -Dfuzz=true.
if not get_option('fuzz')
  subdir_done()
endif
if cc.get_id() != 'clang' or not cc.links(
  'int LLVMFuzzerTestOneInput(const char *data, unsigned long size) { return data[0] + (int)size > 0 ? 0 : 0; }',
  args: '-fsanitize=fuzzer',
  name: 'libFuzzer',
)
  error('-Dfuzz=true needs clang and its runtime (CC=clang-22; packages clang-22 and libclang-rt-22-dev). scripts/deps installs them.')
endif

lib_fuzz = static_library('fuzz', 'fuzz.c', include_directories: includes)
fuzz_client = [lib_client] + node_libraries
fuzz_raft = [lib_raft, lib_proto, lib_proto_generated, lib_cluster, lib_base]
fuzz_raft_dependencies = [dep_proto, libraft, libprotobuf_c]

fuzz_store = [lib_store, lib_format, lib_proto, lib_proto_generated, lib_cluster, lib_base]
fuzz_store_dependencies = [dep_proto, libprotobuf_c, libdb, threads]
fuzz_fake_mirror = declare_dependency(link_args: '-Wl,--wrap=raftkv_mirror_get,--wrap=raftkv_mirror_next')

# For each target: extra source files, libraries, dependencies, the number of runs in the suite, and the maximum input
# size.
fuzz_targets = {
  'apply': [[], [lib_kv] + fuzz_store, fuzz_store_dependencies, 200, 512],
  'archive': [[], [lib_archive, lib_format, lib_proto, lib_proto_generated, lib_cluster, lib_base], [dep_proto, libprotobuf_c], 1500, 512],
  'backup': [['chunks.c'], fuzz_store, fuzz_store_dependencies, 5000, 1024],
  'client_frames': [[], [lib_peer] + fuzz_client, fuzz_store_dependencies + [libraft, libuv, openssl], 30000, 4096],
  'client_input': [[], client_libraries, [dep_proto, client_dependencies], 5000, 2048],
  'command': [[], [lib_kv, lib_proto, lib_proto_generated, lib_cluster, lib_base], [dep_proto, libprotobuf_c, libdb], 30000, 4096],
  'command_line': [[], client_libraries, [dep_proto, client_dependencies], 5000, 512],
  'configuration': [[], fuzz_raft, fuzz_raft_dependencies, 50000, 2048],
  'dbus': [['bus_values.c'], [lib_dbus_mapping, node_libraries], [dep_proto, node_dependencies, libsystemd], 5000, 1024],
  'etcd_settings': [[], [lib_etcd_settings], [libyaml], 5000, 1024],
  'etcd_snapshot': [[], [lib_etcd_sample, lib_etcd_snapshot] + fuzz_store, fuzz_store_dependencies + [dep_etcd_proto], 5000, 8192],
  'formation': [[], node_libraries, fuzz_store_dependencies + [libraft, openssl], 10000, 256],
  'grpc_client': [[], client_libraries, [dep_etcd_proto, client_dependencies], 5000, 1024],
  'http': [['../support/net/without_clients.c'], [lib_rpc, lib_proto, lib_cluster, lib_base], [dep_etcd_proto, libuv], 15000, 2048],
  'invitation': [[], [lib_tls, lib_certificates, lib_cluster, lib_base], [openssl, threads], 3000, 4096],
  'link': [[], [lib_peer, lib_proto, lib_proto_generated, lib_cluster, lib_base], [dep_proto, libprotobuf_c, libuv], 8000, 4096],
  'log': [[], fuzz_store, fuzz_store_dependencies, 800, 1024],
  'member': [['stand.c', 'stand_snapshot.c'], [lib_fake_host] + fuzz_raft, fuzz_raft_dependencies, 8000, 1024],
  'options': [[], [lib_daemon, lib_cluster, lib_base], [libuv], 5000, 4096],
  'peer_message': [[], fuzz_raft, fuzz_raft_dependencies, 50000, 4096],
  'pull': [[], client_libraries, [dep_proto, client_dependencies, fuzz_fake_mirror], 8000, 2048],
  'record': [[], fuzz_store, fuzz_store_dependencies, 50000, 2048],
  'rpc_message': [[], [lib_etcd, lib_rpc, node_libraries], [dep_etcd_proto, dep_proto], 30000, 2048],
  'setup_files': [[], client_libraries, [dep_proto, client_dependencies], 2000, 2048],
  'small_files': [[], node_libraries, [dep_proto, node_dependencies], 5000, 1024],
  'snapshot': [['chunks.c'], fuzz_store, fuzz_store_dependencies, 20000, 2048],
  'state_files': [[], fuzz_store, fuzz_store_dependencies, 8000, 1024],
  'text': [[], [lib_dbus_mapping, client_libraries, lib_daemon], [dep_proto, libsystemd, libuv], 30000, 512],
  'ticket': [[], [lib_service, lib_cluster, lib_base], [dep_proto, openssl], 10000, 256],
  'tls': [[], [lib_tls, lib_certificates, lib_cluster, lib_base], [openssl, threads], 3000, 4096],
  'tls_files': [[], [lib_tls, lib_certificates, lib_cluster, lib_base], [openssl, threads], 500, 4096],
}
if has_both_parsers
  http = fuzz_targets['http']
  fuzz_targets += {'http-with-http-parser': [http[0], http[1], [http[2], with_http_parser], http[3], http[4]]}
endif

fuzz_seeds = executable(
  'fuzz-seeds',
  [
    'make_seeds.c', 'seeds_archive.c', 'seeds_clients.c', 'seeds_etcd_snapshot.c', 'seeds_http.c', 'seeds_invitation.c',
    'seeds_snapshot.c', 'seeds_state_files.c', 'seeds_tls_files.c',
  ],
  link_with: [lib_fuzz, client_libraries, lib_etcd_sample, lib_etcd_settings, lib_rotation, lib_tls, lib_certificates, lib_peer, lib_kv, lib_raft, lib_store, lib_daemon, lib_format, lib_proto, lib_proto_generated, lib_cluster, lib_base],
  dependencies: [dep_proto, libraft, libprotobuf_c, libdb, libuv, openssl, threads],
  include_directories: includes,
  link_args: ['-fsanitize=fuzzer-no-link'],
)

fuzz_executables = [fuzz_seeds]
foreach name, how : fuzz_targets
  subject = name.split('-with-')[0]
  target = executable(
    'fuzz_' + name.underscorify(),
    ['fuzz_' + subject + '.c'] + how[0],
    link_with: [lib_fuzz] + how[1],
    dependencies: how[2],
    include_directories: includes,
    link_args: ['-fsanitize=fuzzer'],
  )
  fuzz_executables += target
  test(
    name,
    find_program('run.py'),
    args: [target, fuzz_seeds, subject, '@0@'.format(how[3]), '@0@'.format(how[4])],
    suite: 'fuzz',
    timeout: 120,
  )
endforeach
alias_target('fuzz-targets', fuzz_executables)
