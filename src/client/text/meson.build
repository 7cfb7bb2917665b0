sources += files('alternatives.c', 'units.c', 'words.c')
