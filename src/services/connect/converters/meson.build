sources += files('avro_read.c', 'avro_write.c', 'binary_data.c',
  'envelope.c', 'json.c', 'json_schema.c', 'mapping.c', 'protobuf_read.c',
  'protobuf_write.c', 'registry_codec.c', 'registry_converters.c', 'simple.c')
