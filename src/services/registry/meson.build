sources += files(
  'ask.c', 'associations.c', 'call.c', 'ids.c', 'rights.c', 'schemas.c', 'service.c', 'settings.c', 'subjects.c',
)
