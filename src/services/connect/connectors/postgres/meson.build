subdir('sink')

sources += files('connection.c', 'libpq.c', 'login.c')
