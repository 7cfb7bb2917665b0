subdir('alerts')
subdir('console')
subdir('host')
subdir('http')
subdir('registry')
subdir('rest')
subdir('sql')

sources += files('openapi.c', 'routes.c', 'web_process.c')
