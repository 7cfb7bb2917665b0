sources += files(
  'asked_partition.c', 'assignments.c', 'cleaners.c', 'commit_wait.c', 'copies.c', 'current_leader.c',
  'damage_report.c', 'dead_letters.c', 'due_list.c', 'fetch_read.c', 'fetch_session.c', 'fetch_watch.c',
  'follower_fetch.c', 'follower_session.c', 'housekeeping.c',
  'key_indexer.c', 'lookup.c', 'mover.c', 'node_replicas.c', 'own_append.c', 'redirect.c', 'repairer.c',
  'repair_check.c', 'replica_repair.c', 'replica_summary.c', 'reporter.c', 'scrubber.c',
)
sources += files('disk_watch.c', 'flush_notes.c', 'flushers.c', 'handover.c', 'symptom_report.c', 'waiting_clients.c', 'write_outcomes.c')
