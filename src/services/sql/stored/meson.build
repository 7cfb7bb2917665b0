sources += files(
  'objects.c', 'queries.c',
)
