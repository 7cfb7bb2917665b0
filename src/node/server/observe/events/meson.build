sources += files('journal.c')
