sources += files('source.c')
subdir('copy')
