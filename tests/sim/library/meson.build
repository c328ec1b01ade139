# The simulator of libraftkv. kernel.c, thread.c and handshake.c replace these functions.
library_sim_wraps = []
foreach name : [
  'clock_gettime', 'getrandom', 'close', 'timerfd_create', 'timerfd_settime', 'epoll_create1', 'epoll_ctl', 'epoll_wait', 'poll',
  '__poll_chk', 'socket', 'connect', 'setsockopt', 'getsockopt', 'ioctl', 'send', 'sendmsg', 'recv', '__recv_chk',
  'eventfd', 'eventfd_read', 'eventfd_write', 'pthread_create', 'pthread_join', '_exit',
  'secure_begin', 'tls_free', 'tls_receive', 'tls_is_open', 'tls_seal', 'tls_output', 'tls_is_refused', 'tls_peer_certificate',
]
  library_sim_wraps += '-Wl,--wrap=' + name
endforeach

libraftkv_sim = executable(
  'libraftkv-sim',
  [
    'handshake.c', 'kernel.c', 'main.c', 'network.c', 'nodes.c', 'plan.c', 'program.c', 'store.c', 'thread.c', 'worker.c', 'world.c',
    '../symptom.c',
  ],
  objects: defect_objects['library-sim'],
  link_args: library_sim_wraps,
  link_with: [lib_library, lib_config, lib_tls, lib_proto, lib_proto_generated, lib_cluster, lib_base],
  dependencies: [dep_proto, openssl, threads],
  include_directories: includes,
)

# Each seed takes about 12 ms of CPU time.
foreach first : range(1, 2100, 350)
  seeds = [first.to_string(), (first + 349).to_string()]
  test('library-' + '-'.join(seeds), libraftkv_sim, args: seeds, suite: first == 1 ? 'sim' : ['sim', 'without-sanitizers'], timeout: 300)
endforeach
foreach defect : defects_of['library-sim']
  seeds = [defect['seed'], (defect['seed'].to_int() + search_seeds).to_string()]
  options = ['--defect=' + defect['name'], '--symptom=' + defect['symptom']]
  test('finds-' + defect['name'], libraftkv_sim, args: [options, seeds], kwargs: search_options)
endforeach
