sources += files('format.c', 'outbound.c')
