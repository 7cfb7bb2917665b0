sources += files('arithmetic.c', 'casts.c', 'extract.c', 'intervals.c', 'make.c', 'now.c', 'number_from_char.c',
  'number_template.c', 'number_to_char.c', 'shared.c', 'template.c', 'time_from_char.c', 'time_to_char.c', 'truncate.c')
