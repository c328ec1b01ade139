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
  'excuses.c',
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
  'symptom.c',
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
  'service/auth/execute_certificates', 'service/auth/user_record',
  'service/cluster/execute_status', 'service/history/clock', 'service/history/execute_changes', 'service/keys/totals',
  'service/keys/write_log',
  'service/lease/permission', 'service/lease/checkpoints', 'service/lease/execute_leases', 'service/lease/lease', 'service/monitor/collect',
  'service/watch/watch_feed', 'service/watch/watch_progress', 'service/watch/watch_slices', 'service/watch/watches',
  'store/log/log', 'store/log/log_open', 'store/lsm/file/pages', 'store/lsm/merge/keys', 'store/scrub/inventory',
  'store/scrub/scrub_record', 'raft/confirm', 'raft/propose', 'raft/sync_times', 'raft/transferring', 'service/lease/execute_grant',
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
# Rare states: a forgotten successor, a refused one, a missed promotion, a removal that is not known to be committed,
# and a removed majority. A change of the code may shift what a seed does.
foreach seed : ['12', '238', '94', '201', '6676']
  test('images-' + seed, raftkv_sim, args: ['--quiet', '--images', '--seed=' + seed], suite: 'sim', timeout: 120)
endforeach
# Enough seeds with images to limit the share that needs an excuse.
test('images', raftkv_sim, args: ['--quiet', '--images', '--seeds=1001..1050'], suite: ['sim', 'without-sanitizers'], timeout: 300)
test('replay', find_program('test_replay.sh'), args: raftkv_sim, suite: ['sim', 'without-sanitizers'], timeout: 120)

# Each defect has the first seed of its search, its symptom, and options such as the faults that it needs. The symptom is a
# regular expression for the message of the check that must find it. To save time, a search starts at the seed that last found
# the defect. A change of the code may shift what each seed does, so give a rare defect options or a scenario that favour it.
search_seeds = 3000
search_options = {'suite': ['sim', 'without-sanitizers'], 'timeout': 300}
defects = {
  # A write counts as durable without the flush.
  'acknowledge-before-flush': [6, 'log.* but entry [0-9]+ was applied already'],
  # A member that only lags takes that for a rollback.
  'lag-taken-for-rollback': [20, 'false advice: .*raftkvctl recover'],
  # Term and vote are not written.
  'vote-not-synced': [1, 'a log position is impossible'],
  # The leader reads without asking a majority.
  'stale-read': [4, 'stale answer', '--faults=pause,block'],
  # The leader gives another member a read index without asking a majority.
  'read-index-without-round': [4, 'stale answer', '--seconds=20', '--faults=split,drift'],
  # Entries are applied up to the commit index, even if not yet durable.
  'apply-above-durable': [1, 'but its disk has term'],
  # A CHANGE among other entries (L1).
  'change-in-the-middle': [1, 'libraft takes entry .* for a configuration'],
  # The space after the end of the log is not zeroed.
  'torn-tail-accepted': [9, 'the record at .* is from an earlier run', '--faults=tear'],
  # Frame checksums are not verified.
  'damage-accepted': [1, 'a damaged message is taken for a whole one'],
  # A forwarded write is sent again when the link breaks.
  'write-sent-twice': [11, 'took effect twice'],
  # The log is compacted before the state is flushed.
  'cut-before-flush': [4, 'the state ends with entry .* but the log was compacted'],
  # The manifest names files that are not synced.
  'manifest-before-files': [1, 'does not start: .*/state/.* is damaged', '--faults=crash,crash-all'],
  # A scrub accepts a page with a wrong checksum.
  'scrub-ignores-pages': [1, 'has not found the damage'],
  # A start ignores the findings of the last incarnation.
  'damage-forgotten': [1, 'has forgotten the damage'],
  # A member that could not read its files never tries them again.
  'failed-start-is-final': [3, 'does not recover from read errors'],
  # The scrub does not read a file again that has failed.
  'failed-read-is-final': [3, 'an alarm outlasts the read errors'],
  # The old state is removed before current names the new one.
  'switch-not-atomic': [60, 'does not start: .*/state/.* No such file', '--faults=crash,lag'],
  # A restart after installing a snapshot keeps the old log.
  'log-not-reset': [37, 'starts with entr.* applied', '--faults=crash,lag'],
  # A view includes changes made while it is read.
  'view-sees-later-writes': [2, 'at revision .* has another k', '--faults=slow,lag'],
  # A view lacks the revisions that only a pin retains.
  'view-ignores-pins': [10, 'has compacted revision .* which is held'],
  # An attempt reads a block that is not cached.
  'attempt-reads-file': [1, 'uses its disk on the loop thread'],
  # A reader lane gets the view that is at hand, even if it is older than the read.
  'reader-gets-old-view': [8, 'stale answer'],
  # A new directory gets its member's old id, and its incarnation is not checked.
  'wiped-under-old-id': [176, 'members can.t be changed', '--faults=wipe,crash,block'],
  # No entry is dropped from memory.
  'cache-without-limit': [1, 'bytes of entries that are applied'],
  # Snapshot chunks are sent without waiting for acknowledgements.
  'window-without-limit': [8, 'keeps 17 .*chunks', '--faults=lag'],
  # A node on a copy of a member's disk links to the others, and they let it in.
  'copy-takes-part': [7, 'not on the disks of a majority', '--faults=copy'],
  # A node with Bootstrap=yes and an empty disk ignores its former peers.
  'second-cluster-serves': [1, 'serves a second cluster', '--faults=bootstrap'],
  # A member ignores that its peer now belongs to another cluster.
  'other-cluster-unnoticed': [1, 'has no alarm, although its peer is in another cluster', '--faults=bootstrap'],
  # Members do not tell each other of backups.
  'last-backup-not-shared': [1, 'does not learn of the last backup'],
  # Members do not tell each other of replaced clusters.
  'replaced-clusters-not-shared': [1, 'does not learn of a replaced cluster'],
  # A restarted member forgets the latest incarnations of the others.
  'runs-forgotten': [5, 'takes part with the disk of an earlier run', '--faults=old'],
  # A follower makes up a heartbeat from a part of a message.
  'heartbeat-made-up': [12, 'its term has another leader', '--images'],
  # A restored member ignores a later member list.
  'later-membership-ignored': [39, 'it is in a second cluster', '--images'],
  # A leader never lowers a match index (L41).
  'reverted-follower-stuck': [64, 'does not serve under .* catching up', '--images'],
  # A leader grants a repair without comparing the damaged files with its log.
  'writes-lost-silently': [16, 'has silently given up revision', '--images'],
  # After a crash, a member knows only its flushed writes to be committed.
  'commit-not-saved': [5, 'a voter with an intact log was outvoted', '--images'],
  # Metrics wait for the log and state lanes without a limit.
  'scrape-waits-for-disk': [1, 'does not answer a scrape in time', '--faults=slow'],
  # A member's status lacks its shared settings.
  'settings-not-reported': [1, 'does not count the one setting that differs', '--faults=slow'],
  # A leader keeps leading with a slow or hanging disk.
  'hung-leader-stays': [3, 'writes do not resume in time', '--seconds=5'],
  # A leader keeps leading with the alarm data-differs.
  'differing-leader-stays': [3, 'leads with data that differs', '--seconds=5'],
  # A slow leader hands over without comparing disks.
  'slow-disks-circle': [7, 'leadership moves although all disks are slow', '--seconds=5'],
  # A follower reports only the current delay of its disk.
  'takeover-seems-free': [3, 'a short stall moves leadership', '--seconds=5'],
  # A leader ignores Leadership=avoid.
  'avoiding-leader-stays': [2, 'the tie-breaker .* still leads', '--seconds=5'],
  # One of a transaction's puts is lost.
  'transaction-in-part': [2, 'the answer to .* at revision'],
  # A total is taken from an earlier page without subtracting the keys in between.
  'total-includes-gap': [2, 'has the total'],
  # Later slices of a read use the latest revision.
  'slice-reads-latest': [5, 'the answer to .* at revision'],
  # A held revision is not pinned.
  'hold-ignored': [10, 'has compacted revision .* which is held'],
  # A stream does not pin its revision between pages.
  'stream-not-pinned': [23, 'which a stream reads'],
  # The leader proposes expensive writes at once.
  'writes-in-order-of-arrival': [2, 'large writes of another connection'],
  # Nested conditions see the transaction's writes.
  'nested-compare-after-writes': [2, 'the compares of transaction'],
  # absent_since overlooks a key that has been deleted again.
  'absence-misses-deleted-key': [5, 'the compares of transaction'],
  # A range includes its end key, so a valid transaction is refused.
  'range-end-included': [1, 'of the transaction write the same key'],
  # A write is executed again when its caller has no capacity.
  'write-deferred-like-a-read': [2, 'took effect twice'],
  # A watch becomes live before it has caught up.
  'watch-skips-at-the-switch': [1, 'was not sent what revision'],
  # A watch uses a slice of the history that has only some of its keys.
  'shared-slice-lacks-keys': [7, 'was not sent what revision'],
  # A node that loses its leader sends its watches nothing.
  'watch-silent-without-leader': [18, 'does not tell watch .* that it has no leader'],
  # A new leader treats the leases that it inherits as expired.
  'lease-kept-by-its-old-end': [2, 'ended lease .* after a renewal was sent'],
  # A leader renews leases without asking a majority.
  'renewal-without-round': [8, 'renews lease .* but was deposed before', '--faults=pause,block'],
  # A renewal does not clear the expiry that a checkpoint saved.
  'renewal-keeps-saved-expiry': [5, 'a new leader would end it early'],
  # A snapshot lacks the stored responses of sessions.
  'answers-not-in-snapshots': [2, 'differs from another node', '--faults=lag'],
  # A received state lacks its old versions.
  'history-not-in-snapshots': [1, 'versions at index', '--faults=lag'],
  # The time of a leader whose clock is behind is accepted.
  'time-runs-backwards': [139, 'has the time'],
  # A time before the history gets its first revision.
  'time-before-history': [17, 'includes the later change'],
  # A watch from before the history goes on although a key was deleted.
  'gap-hides-deletes': [29, 'was not sent what revision'],
  # Changes are read without a read index.
  'changes-read-stale': [7, 'the archive is complete at revision'],
  # Keys of a deleted range end at the revision that removes them.
  'range-removed-late': [1, 'version .* ends at'],
  # A progress mark is sent while a watch is behind.
  'progress-while-behind': [2, 'was not sent what revision'],
  # A watch without puts is not told of a deleted key that is put again before it is removed.
  'delete-hidden-by-put': [153, 'was not sent what revision'],
  # A write takes effect although the roles have changed since it was allowed.
  'allowed-by-older-roles': [4, 'which is not its own'],
  # A node answers from its own state although it knows that its roles are out of date.
  'old-roles-trusted': [52, 'by a node that knew of new roles'],
  # Verify hashes a later revision than it reports.
  'hash-of-latest-revision': [39, 'a false alarm for'],
  # Lists leave out the table that is being merged.
  'frozen-table-not-read': [3, 'differs from another node'],
  # A merge drops tombstones that still hide older rows.
  'merge-drops-tombstones': [3, 'differs from another node'],
  # Scans seek past a deleted range although a key was created in it.
  'deleted-range-hides-key': [3, 'at revision .* lacks k'],
  # The probe of stale reads ignores what refuses them.
  'probe-ignores-refusals': [3, 'passes a probe, but refuses its read'],
  # Each run of a node generates the same lease IDs.
  'lease-ids-repeat': [2, 'was generated twice'],
}
# A build for fuzzing has sanitizers, which make a search too slow.
foreach defect, how : get_option('fuzz') ? {} : defects
  options = ['--seeds=@0@..@1@'.format(how[0], how[0] + search_seeds), '--symptom=' + how[1]]
  foreach i : range(2, how.length())
    options += how[i]
  endforeach
  test('finds-' + defect, raftkv_sim_defects, args: ['--quiet', '--defect=' + defect, options], kwargs: search_options)
endforeach

# Each scenario has its number of seeds, the files with the hooks of its defects, and those defects in the form above.
scenarios = {
  'backlogs': {
    'seeds': 12,
    'hooks': ['raft/lag', 'raft/transferring'],
    'defects': {
      # Only the stored entries of a successor count.
      'lagging-successor-chosen': [1, 'with a backlog leads, although another could'],
      # A backlog rules a successor out.
      'lagging-member-never-leads': [10, 'although no other can'],
    },
  },
  'clocks': {
    'seeds': 10,
    'hooks': ['service/history/clock'],
    'defects': {
      # A leader does not report a step forward.
      'clock-ahead-unnoticed': [1, 'was written at'],
      # A follower ignores that NTP corrects its clock.
      'clock-gain-ignored': [2, 'since a follower with a corrected clock leads'],
    },
  },
  'first_start': {
    'seeds': 60,
    'hooks': ['node/forming/agreement', 'node/forming/formation'],
    'defects': {
      # A node takes its own proposal for chosen.
      'formed-without-majority': [259, 'is in a second cluster'],
      # A restarted empty node forgets its part.
      'formation-forgotten': [6, 'is in a second cluster'],
      # A cluster with another token is recorded.
      'token-ignored': [4, 'nodes with a new token form no cluster'],
    },
  },
  'full_member': {
    'seeds': 6,
    'hooks': ['raft/space'],
    'defects': {
      # The leader does not offer its state.
      'full-member-gets-no-state': [22, 'does not get the deletes'],
      # The leader never releases withheld entries.
      'full-member-gets-no-deletes': [1, 'does not get the deletes'],
    },
  },
  'idle_leases': {
    'seeds': 6,
    'hooks': ['service/lease/checkpoints'],
    'defects': {
      # The lease clock is saved every 30 s, whatever the TTL.
      'lease-clock-saved-rarely': [1, 'a crash extends the lease too much'],
    },
  },
  'lagging': {
    'seeds': 6,
    'hooks': ['raft/lag'],
    'defects': {
      # A follower does not notice that it stays behind.
      'lag-ignored': [1, 'stays behind, but keeps its watch'],
    },
  },
  'large_deletes': {
    'seeds': 6,
    'hooks': ['node/storage/history'],
    'defects': {
      # The default size of the history is a strict limit.
      'large-delete-compacted': [1, 'has discarded the deleted values too early'],
    },
  },
  'late_return': {
    'seeds': 6,
    'hooks': ['node/peers/announce'],
    'defects': {
      # After each reply of the leader, a node tries all other addresses.
      'leader-asked-once': [1, 'the member stays stuck'],
    },
  },
  'leftovers': {
    'seeds': 16,
    'hooks': ['node/peers/witnesses'],
    'defects': {
      # A non-voter without a leader counts as a second cluster.
      'leftover-supersedes': [4, 'the leftover .* disturbs'],
      # Restored members vote without regard to the others' logs.
      'survivor-outvoted': [7, 'is elected without revision'],
    },
  },
  'overload': {
    'seeds': 6,
    'hooks': ['service/core/read_queue'],
    'defects': {
      # All long reads take turns.
      'all-reads-admitted': [1, 'the node completed .* lists'],
    },
  },
  'quick_restarts': {
    'seeds': 10,
    'hooks': ['node/peers/copies'],
    'defects': {
      # An earlier incarnation of a running member can be recorded as its copy.
      'ancestor-taken-for-copy': [1, 'refused like a copy|false advice: .* is a copy'],
    },
  },
  'quotas': {
    'seeds': 10,
    'hooks': ['kv/apply', 'service/core/data_limit'],
    'defects': {
      # Locks get no reserve.
      'quota-refuses-locks': [1, 'a lock is refused although the reserve has space'],
      # The reserve is counted from the present size.
      'lock-reserve-grows': [1, 'exceeds every limit'],
      # Each new leader starts another reserve.
      'reserve-for-each-leader': [1, 'exceeds every limit'],
      # Above the quota, a put of a shorter value is refused too.
      'quota-refuses-shrinking': [1, 'versions at index'],
    },
  },
  'rare_moments': {
    'seeds': 12,
    'hooks': ['node/messages', 'node/storage/storage', 'raft/guard', 'raft/member'],
    'defects': {
      # A leader changes the membership before committing an entry of its term (L3).
      'skip-barrier': [4, 'changes the configuration .* before an entry of its term'],
      # A removed member's answers count for another one.
      'removed-counts': [1, 'not on the disks of a majority'],
      # Entries that replace others are not written.
      'lost-truncate': [2, 'starts with entry .* but that of term .* was committed'],
      # A stopping node reports that it received no requests.
      'farewell-to-all': [3, 'took effect twice'],
    },
  },
  'remaining_voters': {
    'seeds': 8,
    'hooks': ['raft/removing'],
    'defects': {
      # A voter whose disk hangs counts towards the remaining majority.
      'hanging-voter-counts': [1, 'the removal ends with code'],
    },
  },
  'repairs': {
    'seeds': 20,
    'sources': ['needed_voters.c', 'rollbacks.c'],
    'hooks': [
      'node/peers/repair_replies', 'node/peers/rollback', 'node/peers/witnesses', 'node/repair/start', 'node/repair/steps',
      'node/storage/scrubbing', 'raft/divergence', 'raft/lineage', 'raft/promotion', 'raft/repairing', 'raft/send',
      'store/log/log', 'store/repair/set_aside',
    ],
    'defects': {
      # A member starts with a new log under its old id.
      'vote-after-lost-log': [3, 'can vote, but has forgotten entry'],
      # Only the numbers of terms are compared.
      'term-ids-ignored': [4, 'disagree silently'],
      # A start ignores the file `lineage`.
      'lineage-forgotten': [14, 'misses an acknowledged write|disagree silently'],
      # The lineage of a leader is not checked.
      'diverged-leader-followed': [4, 'disagree silently'],
      # The lineage of a candidate is not checked.
      'diverged-candidate-elected': [5, 'do not become one cluster'],
      # Outdated members are admitted without regard to the newest log.
      'older-image-elected': [159, 'misses an acknowledged write'],
      # They are admitted without regard to a voter that is down.
      'missing-voter-ignored': [10, 'misses an acknowledged write'],
      # They are never admitted.
      'images-refuse-each-other': [10, 'do not become one cluster'],
      # The repair of a state discards the log too.
      'repair-drops-log': [2, 'can vote, but has forgotten entry'],
      # The leader does not count the healthy voters.
      'repair-without-majority': [1, 'does not wait for a healthy majority'],
      # A voter with a damaged state does not count.
      'repair-needs-intact-states': [13, 'a member is not repaired'],
      # A leader with a damaged state grants a repair.
      'repair-from-damaged-state': [9, 'gives up its state although no other is intact'],
      # A failed read of the state ends the process.
      'damaged-read-ends-node': [12, 'a read takes out a needed voter'],
      # A failed read of the log ends the process.
      'damaged-entry-ends-leader': [8, 'go on: The log can.t be read'],
      # A stand-in never gives way.
      'needed-voter-stands-in': [10, 'the cluster commits nothing'],
      # A member that waits for a state never takes entries again.
      'receiver-blocks-commits': [18, 'the cluster commits nothing'],
      # A successor gets its predecessor's match index (L4).
      'successor-inherits-progress': [5, 'a member is not repaired'],
      # A silent successor is removed like any new member.
      'successor-given-up': [11, 'a member is not repaired'],
      # Repairs are not counted.
      'repairs-without-limit': [4, 'is (repaired|replaced) without end'],
      # log/synced is not written, so a damaged end of the log looks like a torn write.
      'end-not-recorded': [30, 'can vote, but has forgotten entry'],
      # log/synced is not synced.
      'end-not-synced': [69, 'can vote, but has forgotten entry'],
    },
  },
  'reservations': {
    'seeds': 20,
    'hooks': ['raft/adding', 'node/peers/admission'],
    'defects': {
      # A node that fills a reservation votes before it has caught up.
      'newcomer-votes-at-once': [1, 'died while it was added has cost the quorum'],
      # A node does not store the name under which it has joined.
      'offered-name-forgotten': [7, 'does not become a voter'],
    },
  },
  'restored_start': {
    'seeds': 20,
    'hooks': ['node/forming/restored'],
    'defects': {
      # Restored nodes agree on a cluster whatever their data is.
      'restored-data-not-compared': [4, 'is a member despite other data'],
    },
  },
  'retention': {
    'seeds': 10,
    'hooks': ['node/storage/history'],
    'defects': {
      # A restarted node counts HistoryRevisions= from its last entry.
      'last-entry-as-last-change': [1, 'but must include'],
      # Infinity lasts a year.
      'infinite-history-expires': [7, 'but must include'],
    },
  },
  'logged_writes': {
    'seeds': 6,
    'hooks': ['service/keys/write_log'],
    'defects': {
      # A former leader takes another leader's entry for its own proposal.
      'replaced-write-logged': [1, 'is logged twice'],
      # Only the keys that the first entry of a range delete removes are logged.
      'rest-of-range-not-logged': [1, 'is not logged'],
    },
  },
  'shared_leases': {
    'seeds': 10,
    'hooks': ['kv/write/write', 'service/lease/permission'],
    'defects': {
      # The keys of another user's lease are not checked for a write.
      'lease-shared-with-all': [1, 'wrongly allowed to (attach|revoke)'],
      # They are not checked for a renewal.
      'renewal-shared-with-all': [1, 'wrongly allowed to renew'],
      # After a change of roles, an owner renews a lease that the leader has yet to check.
      'renewal-trusts-old-mark': [1, 'wrongly allowed to renew'],
    },
  },
  'single_writes': {
    'seeds': 6,
    'hooks': ['raft/propose'],
    'defects': {
      # Any grant of an earlier term is reported as lost.
      'ended-grant-seems-lost': [1, 'has taken effect would be repeated'],
      # No proposal waits for another.
      'deferrable-synced-alone': [1, 'waits for more than one sync'],
    },
  },
  'slow_follower': {
    'seeds': 1,
    'hooks': ['raft/send'],
    'defects': {
      # Unconfirmed entries are limited only in number.
      'unconfirmed-bytes-unlimited': [1, 'holds too many bytes of entries'],
    },
  },
  'slow_leader': {
    'seeds': 12,
    'hooks': ['raft/sync_times'],
    'defects': {
      # No voter becomes the successor.
      'slow-leader-stays': [1, 'a put still takes'],
      # One comparison decides.
      'noise-moves-leader': [2, 'although the disks are alike'],
      # Only the disks are compared.
      'distance-ignored': [3, 'although the faster disks are far away'],
      # A leader knows only the pauses after its own handovers.
      'each-leader-waits-alone': [12, 'keeps moving in a circle'],
      # Only a handover from a disk without the alarm disk-slow starts a pause.
      'stalls-start-no-pause': [10, 'stalls move leadership in a circle'],
    },
  },
  'slow_links': {
    'seeds': 12,
    'hooks': ['raft/confirm', 'raft/failover', 'raft/send', 'node/transfer/snapshot_streams'],
    'defects': {
      # The lease clock runs while no round is confirmed.
      'unconfirmed-time-counts': [2, 'a lease expires while its renewal waits'],
      # Heartbeats wait behind entries.
      'heartbeat-behind-entries': [1, 'does not hear its leader'],
      # A follower ignores the parts of a large message.
      'parts-of-messages-ignored': [2, 'does not hear its leader'],
      # Heartbeats that overtake entries are rejected.
      'entries-sent-again': [1, 'bytes are sent to'],
      # Chunks are repeated after a second.
      'chunks-sent-again': [3, 'bytes are sent to'],
    },
  },
}
foreach name, row : scenarios
  hooks = []
  foreach file : row['hooks']
    hooks += '../../src/@0@.c'.format(file)
  endforeach
  scenario = executable(
    'test_' + name,
    [name + '.c', row.get('sources', [])],
    objects: lib_defects.extract_objects(hooks),
    kwargs: scenario_options,
  )
  test(name.replace('_', '-'), scenario, args: ['1', row['seeds'].to_string()], suite: ['sim', 'scenario'], timeout: 300)
  foreach defect, how : row['defects']
    seeds = [how[0].to_string(), (how[0] + search_seeds).to_string()]
    test('finds-' + defect, scenario, args: [seeds, defect, how[1]], kwargs: search_options)
  endforeach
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
      objects: lib_defects.extract_objects(
        '../../src/kv/invitation_records.c', '../../src/service/auth/execute_certificates.c', '../../src/service/auth/user_record.c',
      ),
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
      objects: lib_sim.extract_objects('calls.c', 'disk.c', 'symptom.c', 'world.c'),
      link_with: [support['state'], lib_store, lib_format, lib_base],
      dependencies: [cmocka, libdb, threads],
      include_directories: includes,
    ),
    suite: 'sim',
    timeout: 300,
  )
endif
