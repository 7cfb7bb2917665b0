sources += files('cursor.c', 'entry.c', 'journald.c', 'libsystemd.c')
