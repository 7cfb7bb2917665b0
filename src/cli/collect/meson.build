sources += files('collect.c', 'settings.c', 'show.c')
