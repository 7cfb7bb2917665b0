sources += files('budget.c', 'host.c', 'lockout.c', 'settings.c', 'users.c')
