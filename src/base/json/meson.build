sources += files('decimal.c', 'json.c', 'quote.c', 'read.c', 'value.c')
