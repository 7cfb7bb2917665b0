sources += files('state.c')
