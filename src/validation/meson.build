ottla_src += files('cel_eval.c', 'judge.c')
rare_src += files('cel_parse.c', 'conditions.c', 'contracts.c', 'split.c')
