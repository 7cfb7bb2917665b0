sources += files('batches.c', 'divergence.c', 'fetch.c', 'leaders.c', 'log_view.c', 'near_replica.c', 'replay.c', 'tombstones.c')
