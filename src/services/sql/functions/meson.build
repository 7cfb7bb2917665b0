subdir('json')
subdir('text')
subdir('time')

sources += files('aggregates.c', 'casts.c', 'floats.c', 'general.c', 'integers.c', 'lists.c', 'numerics.c',
  'statistics.c', 'trigonometry.c')
