sources += files('decimal.c', 'json.c', 'json_typed.c', 'read.c', 'value.c')
