sources += files(
  'compare.c', 'compare_objects.c', 'compare_values.c', 'json_schema.c', 'references.c', 'load.c', 'model.c', 'outline.c',
  'pattern.c', 'tags.c', 'uri.c', 'validate.c',
)
