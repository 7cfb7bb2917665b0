sources += files('state.c')
sources += files('copied_configs.c')
sources += files('losses.c')
