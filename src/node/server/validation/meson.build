sources += files('dead_letters.c', 'probe.c', 'schemas.c', 'screening.c', 'validator.c')
