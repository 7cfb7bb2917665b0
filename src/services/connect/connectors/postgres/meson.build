subdir('sink')
subdir('source')

sources += files('connection.c', 'hints.c', 'libpq.c', 'login.c', 'placeholder.c')
