sources += files('segments.c')
