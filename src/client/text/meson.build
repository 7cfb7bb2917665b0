sources += files('units.c', 'words.c')
