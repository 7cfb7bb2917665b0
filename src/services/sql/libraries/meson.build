sources += files('libraries.c')
