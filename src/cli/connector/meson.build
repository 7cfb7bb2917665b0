sources += files('change.c', 'connector.c', 'judge.c', 'connect_api.c', 'locate.c', 'settings.c', 'show.c', 'status.c')
