sources += files('flat_lines.c', 'footer.c', 'process.c', 'values.c')
