sources += files('change.c', 'link.c', 'show.c', 'source.c')
