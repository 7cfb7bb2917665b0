sources += files('error.c')
