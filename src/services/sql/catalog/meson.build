sources += files(
  'activity.c', 'catalog.c', 'definitions.c', 'information_schema.c', 'keywords.c', 'names.c', 'object_functions.c',
  'pg_catalog.c', 'privileges.c', 'procedures.c', 'schemas.c', 'session_functions.c', 'source.c', 'time_zones.c',
  'views.c',
)
