sources += files('schema_codec.c', 'schema_reader.c', 'schema_store.c', 'schema_writer.c')
