# One static library for each folder, in the order in which they may use each other. A library holds only its folder's code;
# executables link the libraries that they need, the upper ones first.
subdir('base')
subdir('cluster')
subdir('proto')
subdir('proto/dbus')
subdir('metrics')
subdir('backup/format')
subdir('backup/archive')
subdir('backup/etcd')
subdir('backup')
subdir('store')
subdir('kv')
subdir('offline/migrate')
subdir('raft')
subdir('service')
subdir('node')

# A whole node without its client interfaces: what the daemon and the simulator share.
node_libraries = [lib_node, lib_service, lib_upgrade, lib_kv, lib_raft, lib_store, lib_format, lib_proto, lib_proto_generated, lib_cluster, lib_base]
node_dependencies = [libraft, libdb, libprotobuf_c, threads]

# Tools for the directory of a stopped node.
subdir('offline')
subdir('offline/export')

subdir('tls/certificates')
subdir('tls')
subdir('config')
subdir('net')
subdir('net/peer')
subdir('net/http')
subdir('api/native')
subdir('api/rpc')
subdir('api/etcd')
subdir('api/dbus')
subdir('daemon/tools')
subdir('daemon')
subdir('library')
subdir('raftkvctl')
subdir('etcd_command')
subdir('turn')
