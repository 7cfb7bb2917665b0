sources += files('histogram.c', 'text.c')
