subdir('regex')

sources += files('arrays.c', 'bytes.c', 'letters.c', 'like.c', 'printing.c', 'regexp.c', 'strings.c', 'text.c')
