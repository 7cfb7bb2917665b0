sources += files(
  'brokers.c', 'catch_up.c', 'deletion.c', 'fetcher.c', 'follow.c', 'isr.c', 'laggards.c', 'leader.c', 'leader_connection.c', 'next_record.c',
  'replica.c', 'replicas.c', 'routes.c', 'serve.c', 'unclean.c',
)
sources += files('compare.c', 'fetch_positions.c', 'locked_work.c', 'mirror.c', 'missed_reads.c', 'offset_times.c', 'purges.c', 'role.c', 'store_check.c')
sources += files('cut_report.c', 'first_fetches.c', 'slow_followers.c')
sources += files('start_over.c', 'remote/cache.c', 'remote/chunk.c', 'remote/load.c', 'remote/read.c', 'remote/search.c', 'remote/stored.c')
