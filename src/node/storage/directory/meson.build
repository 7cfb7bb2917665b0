sources += files(
  'checkpoint.c', 'earlier_files.c', 'logdir.c', 'logdir_checkpoint.c', 'logdir_delete.c', 'logdir_load.c', 'logdir_watch.c',
  'logdir_work.c', 'manifest.c', 'meta_properties.c', 'missing_logs.c', 'move.c', 'reserve.c', 'stop_marker.c', 'strays.c', 'write_marks.c',
)
sources += files('stored_logs.c')
