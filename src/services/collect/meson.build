subdir('files')
subdir('journal')
subdir('syslog')
sources += files('event.c')
