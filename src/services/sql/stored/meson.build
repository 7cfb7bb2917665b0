sources += files('queries.c')
