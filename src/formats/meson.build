subdir('avro')
rare_src += files('framing.c', 'schema.c')
subdir('json')
subdir('protobuf')
