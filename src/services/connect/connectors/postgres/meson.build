subdir('sink')
subdir('source')

sources += files('connection.c', 'libpq.c', 'login.c', 'placeholder.c')
