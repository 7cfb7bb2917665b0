sources += files('positions.c')
