ottla_src += files('screening.c')
rare_src += files('dead_letters.c', 'probe.c', 'schemas.c', 'validator.c')
