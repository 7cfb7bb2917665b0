sources += files('path.c', 'sink.c', 'source.c')
