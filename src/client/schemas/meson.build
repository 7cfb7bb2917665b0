sources += files('schema_reader.c', 'schema_store.c', 'schema_writer.c')
