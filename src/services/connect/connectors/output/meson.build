sources += files('confluent.c', 'format.c', 'outbound.c')
