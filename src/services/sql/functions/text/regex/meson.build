sources += files('automaton.c', 'match.c', 'parse.c', 'sets.c')
