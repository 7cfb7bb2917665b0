sources += files('fine_times.c', 'confluent.c', 'format.c', 'outbound.c', 'proxy.c')
