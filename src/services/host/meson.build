subdir('oidc')

sources += files('budget.c', 'certificate.c', 'host.c', 'lockout.c', 'settings.c', 'stored_keys.c', 'users.c')
