sources += files('alternatives.c', 'suggest.c', 'units.c', 'words.c')
