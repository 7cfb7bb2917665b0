subdir('run')

sources += files(
  'definitions.c', 'explain.c', 'grammar.c', 'listing.c', 'lookup.c', 'manage.c', 'positions.c', 'rights.c', 'sink.c',
  'step.c', 'stream.c', 'truncation.c', 'windows.c',
)
