sources += files('cel_eval.c', 'judge.c')
sources += files('cel_parse.c', 'conditions.c', 'contracts.c', 'split.c')
