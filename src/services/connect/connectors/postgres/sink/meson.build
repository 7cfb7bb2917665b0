sources += files('batch.c', 'change.c', 'evolution.c', 'inspection.c', 'keys.c', 'relation.c', 'rounding.c', 'settings.c',
  'sink.c', 'statement.c', 'table.c', 'text.c', 'transaction.c', 'types.c', 'url.c', 'warnings.c')
