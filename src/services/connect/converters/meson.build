sources += files('envelope.c', 'json.c', 'simple.c')
