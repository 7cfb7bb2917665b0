sources += files('cel_eval.c', 'cel_parse.c')
