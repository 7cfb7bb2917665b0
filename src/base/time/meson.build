sources += files('calendar.c', 'date.c', 'duration.c', 'parse.c')
