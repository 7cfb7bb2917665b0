sources += files('version.c')
