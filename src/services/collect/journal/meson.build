sources += files('cursor.c', 'entry.c', 'journal.c', 'libsystemd.c')
