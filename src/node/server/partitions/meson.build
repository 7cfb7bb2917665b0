subdir('fetch')

sources += files(
  'asked_partition.c', 'assignments.c', 'cleaners.c', 'commit_wait.c', 'current_leader.c', 'dead_letters.c',
  'disk_watch.c', 'flush_notes.c', 'flushers.c', 'disk_failover.c', 'housekeeping.c', 'key_indexer.c', 'lookup.c', 'mover.c',
  'delay_reporter.c', 'delays.c', 'handover_notice.c',
  'node_replicas.c', 'own_append.c', 'redirect.c', 'refused_batches.c', 'replica_summary.c', 'reporter.c', 'write_outcomes.c',
)
