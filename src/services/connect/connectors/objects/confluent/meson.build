sources += files('avro_file.c', 'formats.c', 'keys.c', 'partitioner.c', 'settings.c', 'writer.c')
