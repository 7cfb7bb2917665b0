sources += files('access.c', 'build.c', 'casts.c', 'change.c', 'contain.c', 'path.c', 'path_parse.c')
