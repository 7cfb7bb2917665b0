sources += files('common.c', 'find.c')
