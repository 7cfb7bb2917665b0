subdir('json')
subdir('text')
subdir('time')

sources += files('lists.c')
