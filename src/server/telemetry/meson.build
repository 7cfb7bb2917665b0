sources += files(
  'client_metrics.c',
  'journal.c',
  'otlp.c',
)
