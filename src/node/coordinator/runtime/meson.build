sources += files(
  'coord.c', 'group_kind.c', 'job.c', 'load.c', 'measures.c', 'old_keys.c', 'partition.c', 'share_kind.c', 'submit.c',
  'txn_kind.c', 'write.c',
)
