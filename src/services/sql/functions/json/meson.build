sources += files('access.c', 'build.c', 'casts.c', 'change.c', 'contain.c', 'fields.c', 'path.c', 'path_parse.c')
