sources += files(
  'checkpoint.c', 'logdir.c', 'logdir_checkpoint.c', 'logdir_delete.c', 'logdir_load.c', 'logdir_watch.c',
  'logdir_work.c', 'meta_properties.c', 'move.c', 'reserve.c', 'segment_list.c', 'strays.c', 'write_marks.c',
)
