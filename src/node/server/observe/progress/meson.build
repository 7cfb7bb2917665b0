sources += files('lag_causes.c', 'positions.c')
