subdir('fs')
subdir('net')
subdir('objects')
subdir('process')
subdir('sim')
subdir('tls')

sources += files(
  'clock.c', 'dry_run.c', 'local_zone.c', 'log_writer.c', 'loop.c', 'loop_watch.c', 'pages.c', 'readable.c', 'sharded_lock.c',
  'thread.c', 'time_slice.c', 'waiting.c', 'worker.c',
)
