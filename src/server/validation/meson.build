sources += files('screening.c')
sources += files('dead_letters.c', 'probe.c', 'schemas.c', 'validator.c')
