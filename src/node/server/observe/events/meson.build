sources += files('event_log.c')
