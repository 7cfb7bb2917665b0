sources += files('fetch.c', 'leaders.c', 'replay.c')
