sources += files('asked_partition.c', 'commit_wait.c', 'current_leader.c', 'fetch_read.c', 'fetch_session.c', 'follower_fetch.c',
  'follower_session.c', 'housekeeping.c', 'key_indexer.c', 'lookup.c', 'node_replicas.c', 'own_append.c', 'redirect.c')
sources += files('assignments.c', 'cleaners.c', 'copies.c', 'damage_report.c', 'mover.c', 'repairer.c', 'replica_repair.c', 'scrubber.c')
