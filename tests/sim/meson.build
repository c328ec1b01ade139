# The simulator. The executable defines libc's file functions itself (calls.c).
sim_library_sources = files(
  'admin.c',
  'advice.c',
  'answers.c',
  'archiver.c',
  'bounds.c',
  'bursts.c',
  'calls.c',
  'clients.c',
  'copies.c',
  'damage.c',
  'disk.c',
  'faults.c',
  'figures.c',
  'images.c',
  'impairments.c',
  'last_backups.c',
  'replaced_clusters.c',
  'ledger.c',
  'history.c',
  'holds.c',
  'linearizability.c',
  'machine.c',
  'model.c',
  'model_deletes.c',
  'model_history.c',
  'model_leases.c',
  'model_times.c',
  'network.c',
  'old_disks.c',
  'oracle.c',
  'outages.c',
  'probes.c',
  'requests.c',
  'rights.c',
  'rot.c',
  'scrapes.c',
  'second_clusters.c',
  'serving.c',
  'sessions.c',
  'strays.c',
  'streams.c',
  'survivors.c',
  'trickles.c',
  'verifier.c',
  'watch_answers.c',
  'watchers.c',
  'world.c',
)
lib_sim = static_library('sim', sim_library_sources, link_with: lib_fake_host, dependencies: [dep_proto, node_dependencies])
sim_link_args = '-Wl,--wrap=kv_encode_whole_ranges' # see model_deletes.c
lib_sim_main = static_library('sim-main', ['main.c', 'seed.c'], dependencies: [dep_proto, node_dependencies])
raftkv_sim = executable(
  'raftkv-sim',
  'defects.c',
  link_whole: [lib_sim_main, lib_sim],
  link_args: sim_link_args,
  link_with: [node_libraries, lib_peer],
  dependencies: [dep_proto, node_dependencies],
)

# The files of src that contain deliberate defects (base/defect.h) are compiled a second time. Their objects take precedence
# over those in the libraries of src. A test that needs one defect extracts the object of that file.
defect_sources = []
foreach name : [
  'kv/access/access_write', 'kv/write/delete_range', 'kv/mvcc/gaps', 'kv/mvcc/interests', 'kv/core/range', 'kv/mvcc/times',
  'kv/apply', 'kv/invitation_records', 'kv/transaction/compare', 'kv/transaction/transaction', 'kv/write/write',
  'net/frame',
  'node/peers/last_backup', 'node/peers/other_cluster', 'node/peers/rollback', 'node/peers/witnesses', 'raft/divergence', 'raft/lineage',
  'node/core/random_id', 'node/forming/agreement', 'node/forming/formation', 'node/forming/restored',
  'node/messages', 'node/peers/admission', 'node/peers/announce', 'node/peers/copies', 'node/peers/incarnations',
  'node/peers/second_cluster', 'node/storage/compaction', 'node/storage/history', 'node/storage/storage', 'node/transfer/snapshot_streams',
  'raft/adding', 'raft/apply', 'raft/codec', 'raft/entries', 'raft/failover', 'raft/guard', 'raft/lag', 'raft/member', 'raft/send',
  'raft/promotion', 'raft/removing', 'raft/repairing', 'raft/space', 'raft/withdrawal', 'raft/write',
  'node/peers/repair_replies', 'node/repair/start', 'node/repair/steps', 'node/storage/scrubbing', 'store/repair/set_aside',
  'service/core/read_queue', 'service/core/flow_control', 'service/core/forward', 'service/core/known_roles', 'service/core/pinning',
  'service/condition', 'service/core/data_limit', 'service/core/read_batch', 'service/core/reader_lanes',
  'service/core/read_index', 'service/core/stream', 'service/core/write_queue', 'service/inspect/hash',
  'service/auth/user_record',
  'service/cluster/execute_status', 'service/history/clock', 'service/history/execute_changes', 'service/keys/totals',
  'service/lease/permission', 'service/lease/checkpoints', 'service/lease/execute_leases', 'service/lease/lease', 'service/monitor/collect',
  'service/watch/watch_feed', 'service/watch/watch_progress', 'service/watch/watch_slices', 'service/watch/watches',
  'store/log/log', 'store/log/log_open', 'store/lsm/file/pages', 'store/lsm/merge/keys', 'store/scrub/inventory',
  'store/scrub/scrub_record', 'raft/confirm',
  'store/lsm/file/reader', 'store/state/get', 'store/state/loader', 'store/state/stage', 'store/state/transaction', 'store/state/view',
]
  defect_sources += files('../../src/@0@.c'.format(name))
endforeach
lib_defects = static_library(
  'defects',
  defect_sources,
  c_args: '-DRAFTKV_DEFECTS',
  dependencies: [dep_proto, node_dependencies],
  build_by_default: false,
)
raftkv_sim_defects = executable(
  'raftkv-sim-defects',
  'defects.c',
  c_args: '-DRAFTKV_DEFECTS',
  build_by_default: not get_option('fuzz'),
  link_whole: [lib_defects, lib_sim_main, lib_sim],
  link_args: sim_link_args,
  link_with: [node_libraries, lib_peer],
  dependencies: [dep_proto, node_dependencies],
)
lib_scenario = static_library(
  'scenario',
  ['scenario_main.c', 'scenario.c', 'defects.c'],
  c_args: '-DRAFTKV_DEFECTS',
  dependencies: [dep_proto, node_dependencies],
  include_directories: includes,
)
scenario_options = {
  'c_args': ['-DRAFTKV_DEFECTS'],
  'link_whole': [lib_scenario, lib_sim],
  'link_args': sim_link_args,
  'link_with': [node_libraries, lib_peer],
  'dependencies': [dep_proto, node_dependencies],
  'include_directories': includes,
}

# Each seed takes about 0.4 s of CPU time.
foreach first : range(1, 420, 10)
  test(
    'seeds-@0@-@1@'.format(first, first + 9),
    raftkv_sim,
    args: ['--quiet', '--seeds=@0@..@1@'.format(first, first + 9)],
    suite: first < 80 ? 'sim' : ['sim', 'without-sanitizers'],
    timeout: 120,
  )
endforeach
# Rare states: a forgotten successor, a refused one, a missed promotion, and a removal that is not known to be committed.
# A change of the code may shift what a seed does.
foreach seed : ['12', '238', '94', '201']
  test('images-' + seed, raftkv_sim, args: ['--quiet', '--images', '--seed=' + seed], suite: 'sim', timeout: 120)
endforeach
test('replay', find_program('test_replay.sh'), args: raftkv_sim, suite: ['sim', 'without-sanitizers'], timeout: 120)

# Each defect with the number of seeds within which it must be found, and options such as the faults that it needs. Allow five times
# the number that it takes, because every change of the code shifts what a seed does. To save time, a long search starts
# at the seed that last found the defect.
foreach defect, how : {
  # A write counts as durable without the flush. Symptom: the log ends below the applied index.
  'acknowledge-before-flush': ['30'],
  # A member that only lags takes that for a rollback. Symptom: it advises a recovery.
  'lag-taken-for-rollback': ['100'],
  # Term and vote are not written. Symptom: an impossible log position between peers.
  'vote-not-synced': ['30'],
  # The leader reads without asking a majority. Symptom: an answer older than what was answered before.
  'stale-read': ['60', '--faults=pause,block'],
  # The leader gives another member a read index without asking a majority. Symptom: an answer older than what was answered before.
  'read-index-without-round': ['150', '--seconds=20', '--faults=split,drift'],
  # Entries are applied up to the commit index, even if not yet durable. Symptom: the entry is not on this disk.
  'apply-above-durable': ['30'],
  # A leader changes the membership before committing an entry of its term (L3). Symptom: a configuration too early.
  'skip-barrier': ['100'],
  # A CHANGE among other entries (L1). Symptom: libraft takes another entry for it.
  'change-in-the-middle': ['30'],
  # Entries that replace others are not written. Symptom: the log's own invariant, or the same leader twice.
  'lost-truncate': ['50'],
  # The space after the end of the log is not zeroed. Symptom: a record of an earlier incarnation follows a later one.
  'torn-tail-accepted': ['150', '--faults=tear'],
  # Frame checksums are not verified. Symptom: a corrupt message is accepted.
  'damage-accepted': ['30'],
  # A forwarded write is sent again when the link breaks. Symptom: it took effect twice, or after it was refused.
  'write-sent-twice': ['200'],
  # The log is compacted before the state is flushed. Symptom: the state ends before the log.
  'cut-before-flush': ['50'],
  # The manifest names files that are not synced. Symptom: the state does not open.
  'manifest-before-files': ['30', '--faults=crash,crash-all'],
  # A scrub accepts a page with a wrong checksum. Symptom: no alarm names the decayed file.
  'scrub-ignores-pages': ['100'],
  # A start ignores the findings of the last incarnation. Symptom: the alarm is gone after a crash.
  'damage-forgotten': ['200'],
  # A member that could not read its files never tries them again. Symptom: it does not recover from read errors.
  'failed-start-is-final': ['400'],
  # The scrub does not read a file again that has failed. Symptom: the alarm outlasts the read errors.
  'failed-read-is-final': ['400'],
  # The old state is removed before current names the new one. Symptom: the state does not open.
  'switch-not-atomic': ['400', '--faults=crash,lag'],
  # A restart after installing a snapshot keeps the old log. Symptom: the log ends below the state, or contradicts it.
  'log-not-reset': ['600', '--faults=crash,lag'],
  # A snapshot includes changes made while it is read. Symptom: the state differs at the same index.
  'view-sees-later-writes': ['300', '--faults=slow,lag'],
  # A view lacks the revisions that only a pin retains. Symptom: a held revision fails as compacted.
  'view-ignores-pins': ['200'],
  # An attempt reads a block that is not cached. Symptom: the loop thread uses the disk.
  'attempt-reads-file': ['30'],
  # A reader lane gets the view that is at hand, even if it is older than the read. Symptom: an answer differs from the model.
  'reader-gets-old-view': ['100'],
  # A removed member's answers count for another one. Symptom: a commit that is not on the disks of a majority.
  'removed-counts': ['400', '--faults=slow,block,heal'],
  # A new directory gets its member's old id, and its incarnation is not checked. Symptom: the members can't be changed any more.
  'wiped-under-old-id': ['--seeds=176..875', '--faults=wipe,crash,block'],
  # No entry is dropped from memory. Symptom: more bytes of applied entries than the limit.
  'cache-without-limit': ['30'],
  # Snapshot chunks are sent without waiting for acknowledgements. Symptom: 17 chunks, and 16 is the limit.
  'window-without-limit': ['150', '--faults=lag'],
  # A node on a copy of a member's disk links to the others, and they let it in. Symptom: a leader counts entries that the original does not have.
  'copy-takes-part': ['100', '--faults=copy'],
  # A node with Bootstrap=yes and an empty disk ignores its former peers. Symptom: it serves after one of them has connected.
  'second-cluster-serves': ['30', '--faults=bootstrap'],
  # A member ignores that its peer now belongs to another cluster. Symptom: it has no alarm after the refusal.
  'other-cluster-unnoticed': ['30', '--faults=bootstrap'],
  # Members do not tell each other of backups. Symptom: one does not learn of the last backup.
  'last-backup-not-shared': ['10'],
  'replaced-clusters-not-shared': ['10'],
  # A restarted member forgets the latest incarnations of the others. Symptom: a member takes part with the disk of an earlier one.
  'runs-forgotten': ['100', '--faults=old'],
  # A follower makes up a heartbeat from a part of a message. Symptom: it takes its new leader for a second one in that term.
  'heartbeat-made-up': ['600', '--images'],
  # Restored members vote without regard to the others' logs. Symptom: a leader lacks a write that a reachable voter has.
  'survivor-outvoted': ['1000', '--images', '--seconds=20', '--faults=crash,stop'],
  # A restored member ignores a later member list. Symptom: it serves in a second cluster.
  'later-membership-ignored': ['400', '--images'],
  # A leader never lowers a match index (L41). Symptom: a follower that was reverted with its memory does not serve.
  'reverted-follower-stuck': ['600', '--images'],
  # A leader grants a repair without comparing the damaged files with its log. Symptom: a member gives up a write without the alarm.
  'writes-lost-silently': ['400', '--images'],
  # After a crash, a member knows only its flushed writes to be committed. Symptom: it is outvoted, or gives up a write without the alarm.
  'commit-not-saved': ['400', '--images'],
  # Metrics wait for the log and state lanes without a limit. Symptom: a scrape is not answered in time.
  'scrape-waits-for-disk': ['30', '--faults=slow'],
  # A member's status lacks its shared settings. Symptom: the metrics count no difference.
  'settings-not-reported': ['30', '--faults=slow'],
  # A leader keeps leading with a slow or hanging disk. Symptom: writes do not resume in time.
  'hung-leader-stays': ['60', '--seconds=5'],
  # A leader keeps leading with the alarm data-differs. Symptom: it leads with data that differs.
  'differing-leader-stays': ['60', '--seconds=5'],
  # A slow leader hands over without comparing disks. Symptom: leadership moves although all disks are slow.
  'slow-disks-circle': ['60', '--seconds=5'],
  # A follower reports only the current delay of its disk. Symptom: a short stall moves leadership among slow disks.
  'takeover-seems-free': ['60', '--seconds=5'],
  # A leader ignores Leadership=avoid. Symptom: it still leads although another voter could.
  'avoiding-leader-stays': ['60', '--seconds=5'],
  # One of a transaction's puts is lost. Symptom: the state at its revision differs from the model.
  'transaction-in-part': ['30'],
  # A total is taken from an earlier page without subtracting the keys in between. Symptom: it differs from the model.
  'total-includes-gap': ['300'],
  # Later slices of a read use the latest revision. Symptom: a list differs from the model at its revision.
  'slice-reads-latest': ['100'],
  # A held revision is not pinned. Symptom: a read of that revision fails as compacted.
  'hold-ignored': ['500'],
  # A stream does not pin its revision between pages. Symptom: a later page fails as compacted.
  'stream-not-pinned': ['200'],
  # The leader proposes expensive writes at once. Symptom: a write waits for another connection's burst.
  'writes-in-order-of-arrival': ['100'],
  # Nested conditions see the transaction's writes. Symptom: a transaction takes the wrong branch.
  'nested-compare-after-writes': ['30'],
  # absent_since overlooks a key that has been deleted again. Symptom: a transaction takes the wrong branch.
  'absence-misses-deleted-key': ['100'],
  # A range includes its end key. Symptom: a delete reports the wrong number of keys.
  'range-end-included': ['30'],
  # A write is executed again when its caller has no capacity. Symptom: a write that takes effect twice.
  'write-deferred-like-a-read': ['30'],
  # A watch becomes live before it has caught up. Symptom: a missed change.
  'watch-skips-at-the-switch': ['60'],
  # A watch uses a slice of the history that has only some of its keys. Symptom: a missed change.
  'shared-slice-lacks-keys': ['150'],
  # A node that loses its leader sends its watches nothing. Symptom: a watch that is not told in time.
  'watch-silent-without-leader': ['300'],
  # A new leader treats the leases that it inherits as expired. Symptom: a lease that ended early.
  'lease-kept-by-its-old-end': ['60'],
  # A leader renews leases without asking a majority. Symptom: a leader renews a lease after another one was elected.
  'renewal-without-round': ['150', '--faults=pause,block'],
  # A renewal does not clear the expiry that a checkpoint saved. Symptom: a new leader would end a lease early.
  'renewal-keeps-saved-expiry': ['100'],
  # A snapshot lacks the stored responses of sessions. Symptom: the state differs at the same index.
  'answers-not-in-snapshots': ['60', '--faults=lag'],
  # A received state lacks its old versions. Symptom: a member has fewer versions than the model.
  'history-not-in-snapshots': ['60', '--faults=lag'],
  # The time of a leader whose clock is behind is accepted. Symptom: a change has another time than in the model.
  'time-runs-backwards': ['200'],
  # A time before the history gets its first revision. Symptom: the data at a time includes a later change.
  'time-before-history': ['100'],
  # A watch from before the history goes on although a key was deleted. Symptom: a missed change.
  'gap-hides-deletes': ['200'],
  # Changes are read without a read index. Symptom: an archive is called complete although it lacks a committed revision.
  'changes-read-stale': ['60'],
  # Keys of a deleted range end at the revision that removes them. Symptom: a version ends at the wrong revision.
  'range-removed-late': ['200'],
  # A progress mark is sent while a watch is behind. Symptom: a mark ahead of the events.
  'progress-while-behind': ['60'],
  # A watch without puts is not told of a deleted key that is put again before it is removed. Symptom: a missed change.
  'delete-hidden-by-put': ['--seeds=118..917'],
  # A write takes effect although the roles have changed since it was allowed. Symptom: a write that the model has refused.
  'allowed-by-older-roles': ['100'],
  # A node answers from its own state although it knows that its roles are out of date. Symptom: an answer older than the roles that the node has heard of.
  'old-roles-trusted': ['600'],
  # Verify hashes a later revision than it reports. Symptom: a false alarm.
  'hash-of-latest-revision': ['400'],
  # Lists leave out the table that is being merged. Symptom: states that differ at one index.
  'frozen-table-not-read': ['30'],
  # A merge drops tombstones that still hide older rows. Symptom: states that differ at one index.
  'merge-drops-tombstones': ['30'],
  # Scans seek past a deleted range although a key was created in it. Symptom: a list lacks a key.
  'deleted-range-hides-key': ['100'],
  # The probe of stale reads ignores what refuses them. Symptom: it passes, and the read is refused.
  'probe-ignores-refusals': ['60'],
  # Each run of a node generates the same lease IDs. Symptom: an ID is generated twice.
  'lease-ids-repeat': ['60'],
  # A stopping node reports that it received no requests. Symptom: a write took effect twice, or after it was refused.
  'farewell-to-all': ['--seeds=302..2301', '--seconds=10', '--faults=stop,break,block,heal'],
}
  if get_option('fuzz') # that build has sanitizers, which make a search too slow
    continue
  endif
  options = []
  foreach option : how
    if option.startswith('--')
      options += option
    else
      options += '--seeds=1..' + option
    endif
  endforeach
  test(
    'finds-' + defect,
    raftkv_sim_defects,
    args: ['--quiet', '--until-found', '--defect=' + defect, options],
    suite: ['sim', 'without-sanitizers'],
    timeout: 600,
  )
endforeach

# Scenarios with one defect each: its name, and the file with its hook.
foreach name, defect : {
  # A follower does not notice that it stays behind. Symptom: it keeps its watch.
  'lagging': ['lag-ignored', 'raft/lag'],
  # All long reads take turns. Symptom: few of them complete in time.
  'overload': ['all-reads-admitted', 'service/core/read_queue'],
}
  scenario = executable(
    'test_' + name,
    name + '.c',
    objects: lib_defects.extract_objects('../../src/@0@.c'.format(defect[1])),
    kwargs: scenario_options,
  )
  test(name, scenario, args: ['1', '6'], suite: 'sim', timeout: 300)
  test('finds-' + defect[0], scenario, args: ['1', '6', defect[0]], suite: ['sim', 'without-sanitizers'], timeout: 300)
endforeach

test_first_start = executable(
  'test_first_start',
  'first_start.c',
  objects: lib_defects.extract_objects('../../src/node/forming/agreement.c', '../../src/node/forming/formation.c'),
  kwargs: scenario_options,
)
test('first-start', test_first_start, args: ['1', '60'], suite: 'sim', timeout: 300)
# A node takes its own proposal for chosen; a restarted empty node forgets its part. Symptom of both: a second cluster.
# A cluster with another token is recorded. Symptom: no new one is formed.
foreach defect : ['formed-without-majority', 'formation-forgotten', 'token-ignored']
  test('finds-' + defect, test_first_start, args: ['1', '3000', defect], suite: ['sim', 'without-sanitizers'], timeout: 300)
endforeach

test_restored_start = executable(
  'test_restored_start',
  'restored_start.c',
  objects: lib_defects.extract_objects('../../src/node/forming/restored.c'),
  kwargs: scenario_options,
)
test('restored-start', test_restored_start, args: ['1', '20'], suite: 'sim', timeout: 300)
# Restored nodes agree on a cluster whatever their data is. Symptom: a member with other data.
test(
  'finds-restored-data-not-compared',
  test_restored_start,
  args: ['1', '100', 'restored-data-not-compared'],
  suite: ['sim', 'without-sanitizers'],
  timeout: 300,
)

test_reservations = executable(
  'test_reservations',
  'reservations.c',
  objects: lib_defects.extract_objects('../../src/raft/adding.c', '../../src/node/peers/admission.c'),
  kwargs: scenario_options,
)
test('reservations', test_reservations, args: ['1', '20'], suite: 'sim', timeout: 300)
# A node that fills a reservation votes before it has caught up. Symptom: its crash costs the quorum.
test(
  'finds-newcomer-votes-at-once',
  test_reservations,
  args: ['1', '300', 'newcomer-votes-at-once'],
  suite: ['sim', 'without-sanitizers'],
  timeout: 300,
)

# A node does not store the name under which it has joined. Symptom: the others refuse it after a restart.
test(
  'finds-offered-name-forgotten',
  test_reservations,
  args: ['1', '300', 'offered-name-forgotten'],
  suite: ['sim', 'without-sanitizers'],
  timeout: 300,
)

test_repairs = executable(
  'test_repairs',
  ['repairs.c', 'needed_voters.c', 'rollbacks.c'],
  objects: lib_defects.extract_objects(
    '../../src/node/peers/repair_replies.c',
    '../../src/node/peers/rollback.c',
    '../../src/node/peers/witnesses.c',
    '../../src/raft/divergence.c',
    '../../src/raft/lineage.c',
    '../../src/node/repair/start.c',
    '../../src/node/repair/steps.c',
    '../../src/node/storage/scrubbing.c',
    '../../src/raft/promotion.c',
    '../../src/raft/repairing.c',
    '../../src/raft/send.c',
    '../../src/store/log/log.c',
    '../../src/store/repair/set_aside.c',
  ),
  kwargs: scenario_options,
)
test('repairs', test_repairs, args: ['1', '20'], suite: 'sim', timeout: 300)
foreach defect : [
  # A member starts with a new log under its old id. Symptom: it can vote without entries that it has acknowledged.
  'vote-after-lost-log',
  # Only the numbers of terms are compared, or a start ignores the file `lineage`, or the lineage of a leader or of a candidate is
  # not checked. Symptom of each: after a restore of images, members disagree, or miss a write that was acknowledged since.
  'term-ids-ignored',
  'lineage-forgotten',
  'diverged-leader-followed',
  'diverged-candidate-elected',
  # Outdated members are admitted without regard to the newest log, or to a voter that is down. Symptom: a write in an image is lost.
  'older-image-elected',
  'missing-voter-ignored',
  # They are never admitted. Symptom: images of stopped members elect no leader.
  'images-refuse-each-other',
  # The repair of a state discards the log too. The symptom is the same.
  'repair-drops-log',
  # The leader does not count the healthy voters. Symptom: a member gives up its data although most are damaged.
  'repair-without-majority',
  # A voter with a damaged state does not count. Symptom: damaged members wait for each other.
  'repair-needs-intact-states',
  # A leader with a damaged state grants a repair. Symptom: a member gives up its state, and gets no other.
  'repair-from-damaged-state',
  # A failed read of the state or of the log ends the process. Symptom of both: a needed voter goes down.
  'damaged-read-ends-node',
  'damaged-entry-ends-leader',
  # A stand-in never gives way. Symptom: there is no leader, although a majority of the logs is intact.
  'needed-voter-stands-in',
  # A member that waits for a state never takes entries again. Symptom: a restarted leader commits nothing.
  'receiver-blocks-commits',
  # A successor gets its predecessor's match index (L4). Symptom: it never receives the data.
  'successor-inherits-progress',
  # A silent successor is removed like any new member. Symptom: the cluster loses a member.
  'successor-given-up',
  # Repairs are not counted. Symptom: a failing disk raises no alarm.
  'repairs-without-limit',
  # log/synced is not written, or not synced. Symptom of both: a member takes a damaged end of its log for a torn write.
  'end-not-recorded',
  'end-not-synced',
]
  test('finds-' + defect, test_repairs, args: ['1', '600', defect], suite: ['sim', 'without-sanitizers'], timeout: 600)
endforeach

test_shared_leases = executable(
  'test_shared_leases',
  'shared_leases.c',
  objects: lib_defects.extract_objects('../../src/kv/write/write.c', '../../src/service/lease/permission.c'),
  kwargs: scenario_options,
)
test('shared-leases', test_shared_leases, args: ['1', '10'], suite: 'sim', timeout: 300)
# The keys of another user's lease are not checked for a write, or for a renewal. Symptom: a user is wrongly allowed to use it.
foreach defect : ['lease-shared-with-all', 'renewal-shared-with-all']
  test('finds-' + defect, test_shared_leases, args: ['1', '100', defect], suite: ['sim', 'without-sanitizers'], timeout: 300)
endforeach

test_slow_links = executable(
  'test_slow_links',
  'slow_links.c',
  objects: lib_defects.extract_objects(
    '../../src/raft/confirm.c', '../../src/raft/failover.c', '../../src/raft/send.c', '../../src/node/transfer/snapshot_streams.c',
  ),
  kwargs: scenario_options,
)
test('slow-links', test_slow_links, args: ['1', '12'], suite: 'sim', timeout: 300)
# Heartbeats wait behind entries; a follower ignores the parts of a large message. Symptom of both: a follower does not hear its leader.
# Heartbeats that overtake entries are rejected; chunks are repeated after a second. Symptom of both: a link carries too much.
# The lease clock runs while no round is confirmed. Symptom: a lease expires while its renewal waits.
foreach defect : ['unconfirmed-time-counts', 'heartbeat-behind-entries', 'parts-of-messages-ignored', 'entries-sent-again', 'chunks-sent-again']
  test('finds-' + defect, test_slow_links, args: ['1', '30', defect], suite: ['sim', 'without-sanitizers'], timeout: 300)
endforeach

test_clocks = executable(
  'test_clocks',
  'clocks.c',
  objects: lib_defects.extract_objects('../../src/service/history/clock.c'),
  kwargs: scenario_options,
)
test('clocks', test_clocks, args: ['1', '10'], suite: 'sim', timeout: 300)
# A leader does not report a step forward. Symptom: a time has a write that was made later.
test('finds-clock-ahead-unnoticed', test_clocks, args: ['1', '30', 'clock-ahead-unnoticed'], suite: ['sim', 'without-sanitizers'], timeout: 300)
# A follower ignores that NTP corrects its clock. Symptom: as the leader, it refuses times that were right.
test('finds-clock-gain-ignored', test_clocks, args: ['1', '30', 'clock-gain-ignored'], suite: ['sim', 'without-sanitizers'], timeout: 300)

test_quotas = executable(
  'test_quotas',
  'quotas.c',
  objects: lib_defects.extract_objects('../../src/kv/apply.c', '../../src/service/core/data_limit.c'),
  kwargs: scenario_options,
)
test('quotas', test_quotas, args: ['1', '10'], suite: 'sim', timeout: 300)
# Locks get no reserve. Symptom: a lock is refused at the quota.
test('finds-quota-refuses-locks', test_quotas, args: ['1', '3', 'quota-refuses-locks'], suite: ['sim', 'without-sanitizers'], timeout: 300)
# The reserve is counted from the present size. Symptom: the data exceeds every limit.
test('finds-lock-reserve-grows', test_quotas, args: ['1', '10', 'lock-reserve-grows'], suite: ['sim', 'without-sanitizers'], timeout: 300)
# Each new leader starts another reserve. The symptom is the same.
test('finds-reserve-for-each-leader', test_quotas, args: ['1', '3', 'reserve-for-each-leader'], suite: ['sim', 'without-sanitizers'], timeout: 300)
# Above the quota, a put of a shorter value is refused too. Symptom: the state differs from the model.
test('finds-quota-refuses-shrinking', test_quotas, args: ['1', '30', 'quota-refuses-shrinking'], suite: ['sim', 'without-sanitizers'], timeout: 300)

# Each scenario with its number of seeds, the file that has its defects, and those.
foreach program, how : {
  # Unconfirmed entries are limited only in number. Symptom: the follower holds too many bytes.
  'test_slow_follower': ['1', 'raft/send', ['unconfirmed-bytes-unlimited']],
  # The default size of the history is a strict limit. Symptom: what was deleted is gone before its time.
  'test_large_deletes': ['6', 'node/storage/history', ['large-delete-compacted']],
  # The leader does not offer its state, or never releases withheld entries. Symptom of both: the member stays behind.
  'test_full_member': ['6', 'raft/space', ['full-member-gets-no-state', 'full-member-gets-no-deletes']],
  # The lease clock is saved every 30 s, whatever the TTL. Symptom: a crash extends a lease too much.
  'test_idle_leases': ['6', 'service/lease/checkpoints', ['lease-clock-saved-rarely']],
  # After each reply of the leader, a node tries all other addresses. Symptom: it never gets the verdict.
  'test_late_return': ['6', 'node/peers/announce', ['leader-asked-once']],
  # A non-voter without a leader counts as a second cluster. Symptom: restored voters stop serving.
  'test_leftovers': ['12', 'node/peers/witnesses', ['leftover-supersedes']],
  # A voter whose disk hangs counts towards the remaining majority. Symptom: a removal stops all writes.
  'test_remaining_voters': ['8', 'raft/removing', ['hanging-voter-counts']],
}
  name = program.replace('test_', '')
  scenario = executable(
    program,
    name + '.c',
    objects: lib_defects.extract_objects('../../src/@0@.c'.format(how[1])),
    kwargs: scenario_options,
  )
  test(name.replace('_', '-'), scenario, args: ['1', how[0]], suite: 'sim', timeout: 300)
  foreach defect : how[2]
    test('finds-' + defect, scenario, args: ['1', '100', defect], suite: ['sim', 'without-sanitizers'], timeout: 300)
  endforeach
endforeach

test_retention = executable(
  'test_retention',
  'retention.c',
  objects: lib_defects.extract_objects('../../src/node/storage/history.c'),
  kwargs: scenario_options,
)
test('retention', test_retention, args: ['1', '10'], suite: 'sim', timeout: 300)
# A restarted node counts HistoryRevisions= from its last entry; infinity lasts a year. Symptom of both: the history starts too late.
foreach defect : ['last-entry-as-last-change', 'infinite-history-expires']
  test('finds-' + defect, test_retention, args: ['1', '100', defect], suite: ['sim', 'without-sanitizers'], timeout: 300)
endforeach

if cmocka.found()
  test_failover = executable(
    'test_failover',
    'test_failover.c',
    objects: lib_defects.extract_objects('../../src/raft/confirm.c', '../../src/raft/failover.c', '../../src/service/core/forward.c'),
    c_args: ['-DRAFTKV_DEFECTS'],
    link_whole: lib_sim,
    link_args: sim_link_args,
    link_with: [node_libraries, lib_peer],
    dependencies: [cmocka, dep_proto, node_dependencies],
    include_directories: includes,
  )
  foreach voters : ['3', '5']
    test('failover-' + voters, test_failover, args: voters, suite: 'sim', timeout: 120)
  endforeach
  test(
    'invitations',
    executable(
      'test_invitations',
      ['revocations.c', 'test_invitations.c'],
      objects: lib_defects.extract_objects('../../src/kv/invitation_records.c', '../../src/service/auth/user_record.c'),
      c_args: ['-DRAFTKV_DEFECTS'],
      link_whole: lib_sim,
      link_args: sim_link_args,
      link_with: [support['fake_signer'], node_libraries, lib_peer],
      dependencies: [cmocka, dep_proto, node_dependencies],
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 120,
  )
  test(
    'linearizability',
    executable(
      'test_linearizability',
      'test_linearizability.c',
      objects: lib_sim.extract_objects('linearizability.c'),
      link_with: lib_base,
      dependencies: cmocka,
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 120,
  )
  test(
    'wipe',
    executable(
      'test_wipe',
      'test_wipe.c',
      link_whole: lib_sim,
      link_args: sim_link_args,
      link_with: [node_libraries, lib_peer],
      dependencies: [cmocka, dep_proto, node_dependencies],
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 120,
  )
  test(
    'torn-pages',
    executable(
      'test_torn_pages',
      'test_torn_pages.c',
      objects: lib_sim.extract_objects('calls.c', 'disk.c', 'world.c'),
      link_with: [support['state'], lib_store, lib_format, lib_base],
      dependencies: [cmocka, libdb, threads],
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 300,
  )
endif
