sources += files('files.c')
subdir('api')
