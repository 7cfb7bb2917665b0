subdir('run')

sources += files(
  'definitions.c', 'delay.c', 'explain.c', 'field_times.c', 'grammar.c', 'listing.c', 'lookup.c', 'manage.c',
  'misfits.c', 'positions.c', 'problems.c', 'retention.c', 'rights.c', 'sink.c', 'stale_rows.c', 'star.c', 'step.c', 'stream.c', 'truncation.c',
  'watermark.c', 'windows.c',
)
