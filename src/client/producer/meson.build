sources += files('append.c', 'producer.c', 'write.c')
