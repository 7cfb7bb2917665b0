sources += files(
  'append.c', 'aside.c', 'change.c', 'checkpoint.c', 'clean.c', 'clean_batch.c', 'clean_map.c', 'clean_range.c',
  'clean_segment.c', 'clean_txns.c', 'cleaner.c', 'damage.c', 'epochs.c', 'flush.c', 'identity.c', 'index.c',
  'key_file.c', 'key_index.c', 'key_notes.c', 'key_search.c', 'log.c', 'logdir.c', 'logdir_checkpoint.c',
  'logdir_delete.c', 'logdir_load.c', 'logdir_watch.c', 'logdir_work.c', 'lookup.c', 'lost_markers.c',
  'meta_properties.c', 'move.c', 'offset_map.c', 'open_files.c', 'producer_snapshot.c', 'producers.c', 'read.c',
  'recover.c', 'recover_files.c', 'repair.c', 'reserve.c', 'scrub.c', 'scrub_indexes.c', 'segment.c', 'strays.c',
  'swap.c', 'verified.c', 'verify.c', 'write_marks.c',
)
sources += files('export.c', 'tiered.c')
sources += files('eras.c', 'rewinds.c', 'shared_ids.c')
sources += files('aborts.c')
sources += files('eras.c')
sources += files('aborts.c', 'segment_list.c')
sources += files('journal.c', 'journal_file.c', 'journal_log.c', 'journal_replay.c', 'journal_trim.c', 'writeback.c')
