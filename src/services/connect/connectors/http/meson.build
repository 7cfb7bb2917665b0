sources += files('bulk.c', 'settings.c', 'sink.c')
