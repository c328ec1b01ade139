# The simulator of libraftkv. kernel.c and handshake.c replace these functions.
library_sim_wraps = []
foreach name : [
  'clock_gettime', 'getrandom', 'close', 'timerfd_create', 'timerfd_settime', 'epoll_create1', 'epoll_ctl', 'epoll_wait', 'poll',
  '__poll_chk', 'socket', 'connect', 'setsockopt', 'getsockopt', 'ioctl', 'send', 'sendmsg', 'recv', '__recv_chk',
  'secure_begin', 'tls_free', 'tls_receive', 'tls_is_open', 'tls_seal', 'tls_output', 'tls_is_refused', 'tls_peer_certificate',
]
  library_sim_wraps += '-Wl,--wrap=' + name
endforeach

libraftkv_sim = executable(
  'libraftkv-sim',
  ['handshake.c', 'kernel.c', 'main.c', 'network.c', 'nodes.c', 'plan.c', 'program.c', 'store.c', 'world.c', '../symptom.c'],
  ['../../defects/defects.c', '../../defects/empty_list.c'],
  link_args: library_sim_wraps,
  link_with: [lib_library, lib_config, lib_tls, lib_proto, lib_proto_generated, lib_base],
  dependencies: [dep_proto, openssl, threads],
  include_directories: includes,
)
