lib_kv = static_library(
  'kv',
  ['access.c', 'access_edit.c', 'access_write.c', 'apply.c', 'backup.c', 'changes.c', 'command.c', 'compacted_deletes.c', 'delete_range.c', 'deletes.c', 'events.c', 'gaps.c', 'history.c', 'keys.c', 'lease.c', 'lease_checkpoint.c', 'members.c', 'list/heap.c', 'list/item.c', 'list/list.c', 'pins.c', 'range.c', 'reader.c', 'recorder.c', 'requests.c', 'salvage.c', 'scan.c', 'session.c', 'shared.c', 'sizes.c', 'times.c', 'transaction/compare.c', 'transaction/operations.c', 'transaction/transaction.c', 'versions.c', 'write.c'],
  dependencies: [dep_proto, libdb],
  include_directories: includes,
)
