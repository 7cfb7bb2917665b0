sources += files('moves.c', 'moves_begin.c', 'moves_plan.c', 'moves_progress.c', 'spread.c')
