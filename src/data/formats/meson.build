sources += files('fields.c', 'framing.c', 'outline.c', 'resolver.c', 'schema.c', 'tags.c')
subdir('avro')
subdir('json')
subdir('protobuf')
