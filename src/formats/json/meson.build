sources += files('decimal.c', 'read.c', 'validate.c')
sources += files('json_schema.c', 'model.c', 'pattern.c', 'value.c')
sources += files('compare.c', 'compare_objects.c', 'compare_values.c', 'link.c', 'load.c', 'tags.c', 'uri.c')
