subdir('json')
subdir('time')

sources += files('error.c')
