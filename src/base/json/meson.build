sources += files('json.c', 'json_typed.c')
