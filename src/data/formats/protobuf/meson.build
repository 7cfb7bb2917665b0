sources += files(
  'builtin.c', 'check.c', 'compat.c', 'decode.c', 'descriptor_read.c', 'descriptor_write.c', 'encode.c', 'items.c',
  'link.c', 'model.c', 'options.c', 'outline.c', 'parse.c', 'print.c', 'protobuf.c', 'resolve.c', 'rules.c', 'scalar.c', 'tags.c',
  'token.c', 'well_known.c', 'wire.c',
)
