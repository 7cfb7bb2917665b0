sources += files('calendar.c')
