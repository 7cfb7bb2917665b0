sources += files('change.c', 'connector.c', 'judge.c', 'link.c', 'locate.c', 'settings.c', 'show.c', 'status.c')
