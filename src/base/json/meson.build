sources += files('decimal.c', 'json.c', 'json_typed.c', 'quote.c', 'read.c', 'value.c')
