sources += files('append.c', 'checkpoint.c', 'clean.c', 'clean_batch.c', 'clean_map.c', 'clean_range.c', 'clean_segment.c',
  'clean_txns.c', 'cleaner.c', 'damage.c', 'epochs.c', 'flush.c', 'index.c', 'key_file.c', 'key_index.c', 'key_notes.c', 'key_search.c', 'log.c',
  'logdir.c', 'logdir_checkpoint.c', 'logdir_load.c', 'logdir_work.c', 'lookup.c', 'offset_map.c', 'open_files.c',
  'producer_snapshot.c', 'producers.c', 'read.c', 'recover.c', 'recover_files.c', 'reserve.c', 'segment.c', 'verified.c', 'verify.c',
  'witness.c')
sources += files('aside.c', 'change.c', 'identity.c', 'logdir_delete.c', 'logdir_watch.c', 'lost_markers.c', 'meta_properties.c', 'move.c', 'repair.c',
  'scrub.c', 'scrub_indexes.c', 'strays.c', 'swap.c')
