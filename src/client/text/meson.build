sources += files('times.c', 'units.c', 'words.c')
