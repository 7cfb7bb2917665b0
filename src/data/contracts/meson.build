sources += files('conditions.c', 'contracts.c', 'judge.c', 'split.c')
