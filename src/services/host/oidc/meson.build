sources += files('flow.c', 'grant.c', 'provider.c', 'settings.c')
