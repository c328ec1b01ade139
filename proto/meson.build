protoc_c = find_program('protoc-c')

proto_generated = custom_target(
  'proto-generated',
  input: ['raftkv.proto', 'command.proto', 'peer.proto', 'snapshot.proto'],
  output: [
    'raftkv.pb-c.c',
    'raftkv.pb-c.h',
    'command.pb-c.c',
    'command.pb-c.h',
    'peer.pb-c.c',
    'peer.pb-c.h',
    'snapshot.pb-c.c',
    'snapshot.pb-c.h',
  ],
  command: [protoc_c, '--c_out=@OUTDIR@', '--proto_path=@CURRENT_SOURCE_DIR@', '@INPUT@'],
)

# The code that protoc-c generates is compiled without warnings enabled.
lib_proto_generated = static_library(
  'proto-generated',
  proto_generated,
  c_args: ['-w'],
  dependencies: libprotobuf_c,
  include_directories: includes,
)

# Gives the libraries in src the generated headers. It links nothing: each executable lists its own libraries.
dep_proto = declare_dependency(
  sources: [proto_generated[1], proto_generated[3], proto_generated[5], proto_generated[7]],
  dependencies: libprotobuf_c.partial_dependency(compile_args: true, includes: true),
  include_directories: [includes, include_directories('.')],
)

if library_only
  subdir_done()
endif

install_data('raftkv.proto', 'snapshot.proto', install_dir: get_option('datadir') / 'raftkv-client')

subdir('etcd')
