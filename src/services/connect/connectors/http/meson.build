sources += files('bulk.c', 'progress.c', 'settings.c', 'sink.c')
