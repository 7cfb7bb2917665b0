sources += files('fetch.c', 'replay.c')
