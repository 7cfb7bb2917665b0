sources += files(
  'compare.c', 'compare_objects.c', 'compare_values.c', 'decimal.c', 'json_schema.c', 'link.c', 'load.c', 'model.c',
  'pattern.c', 'read.c', 'tags.c', 'uri.c', 'validate.c', 'value.c',
)
