sources += files('bulk.c', 'headers.c', 'progress.c', 'settings.c', 'sink.c', 'url.c')
subdir('confluent')
