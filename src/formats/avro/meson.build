ottla_src += files('check.c', 'decode.c', 'program.c')
rare_src += files('encode.c', 'tree.c')
tools_src += files('avro.c', 'logical.c', 'parse.c', 'print.c', 'resolve.c', 'tags.c')
