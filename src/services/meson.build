subdir('alerts')
subdir('console')
subdir('host')
subdir('http')
subdir('registry')
subdir('rest')

sources += files('openapi.c', 'web_process.c')
