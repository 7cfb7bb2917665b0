ottla_src += files('check.c')
rare_src += files('decode.c', 'items.c', 'model.c', 'scalar.c', 'wire.c')
tools_src += files('builtin.c', 'compat.c', 'descriptor_read.c', 'descriptor_write.c', 'encode.c', 'link.c', 'options.c',
  'parse.c', 'print.c', 'protobuf.c', 'rules.c', 'tags.c', 'token.c', 'well_known.c')
