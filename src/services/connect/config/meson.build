sources += files('guards.c', 'key.c', 'policy.c', 'problems.c', 'reporter.c')
