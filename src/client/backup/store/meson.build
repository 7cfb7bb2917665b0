sources += files(
  'catalog.c', 'coverage.c', 'dates.c', 'hasher.c', 'point.c', 'prune.c', 'runs.c', 'verify.c',
)
