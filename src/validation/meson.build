ottla_src += files('judge.c')
rare_src += files('cel_eval.c', 'cel_parse.c', 'conditions.c', 'contracts.c', 'split.c')
