sources += files('catalog_guard.c', 'dead_letters.c', 'probe.c', 'schemas.c', 'screening.c', 'validator.c')
