sources += files('batches.c', 'divergence.c', 'fetch.c', 'leaders.c', 'log_view.c', 'replay.c', 'tombstones.c')
