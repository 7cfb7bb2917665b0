sources += files('check.c')
sources += files('decode.c', 'items.c', 'model.c', 'scalar.c', 'wire.c')
sources += files('builtin.c', 'compat.c', 'descriptor_read.c', 'descriptor_write.c', 'encode.c', 'link.c', 'options.c',
  'parse.c', 'print.c', 'protobuf.c', 'rules.c', 'tags.c', 'token.c', 'well_known.c')
