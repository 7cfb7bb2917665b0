ottla_src += files('check.c', 'program.c')
rare_src += files('decode.c', 'encode.c', 'tree.c')
tools_src += files('avro.c', 'logical.c', 'parse.c', 'print.c', 'resolve.c')
