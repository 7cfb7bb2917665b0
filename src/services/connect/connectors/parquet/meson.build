sources += files('flat_lines.c', 'process.c', 'values.c')
