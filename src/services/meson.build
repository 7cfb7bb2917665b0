subdir('alerts')
subdir('console')
subdir('host')
subdir('registry')
subdir('rest')

sources += files('web_process.c')
