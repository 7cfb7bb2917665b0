sources += files('budget.c', 'lockout.c', 'settings.c', 'users.c', 'waiting.c')
