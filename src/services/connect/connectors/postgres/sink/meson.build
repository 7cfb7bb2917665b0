sources += files('batch.c', 'change.c', 'evolution.c', 'settings.c', 'sink.c', 'statement.c', 'table.c', 'text.c', 'types.c')
