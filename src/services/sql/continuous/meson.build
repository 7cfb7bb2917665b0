subdir('run')

sources += files(
  'definitions.c', 'grammar.c', 'listing.c', 'lookup.c', 'manage.c', 'positions.c', 'rights.c', 'sink.c', 'step.c',
  'stream.c', 'windows.c',
)
