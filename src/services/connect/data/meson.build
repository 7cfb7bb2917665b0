sources += files('calendar.c', 'decimal.c', 'error.c', 'json_read.c', 'json_write.c', 'record.c', 'schema.c')
