sources += files('avro_bytes.c', 'decimal.c', 'error.c', 'json_read.c', 'json_write.c', 'memo.c', 'record.c', 'schema.c', 'text.c', 'time_text.c',
  'typed_json.c', 'value.c')
