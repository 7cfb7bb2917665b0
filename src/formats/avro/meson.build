sources += files('check.c', 'decode.c', 'program.c')
sources += files('encode.c', 'tree.c')
sources += files('avro.c', 'logical.c', 'parse.c', 'print.c', 'resolve.c', 'tags.c')
