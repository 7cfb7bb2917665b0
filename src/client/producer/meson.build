sources += files('append.c', 'flush.c', 'producer.c', 'write.c')
