ottla_src += files('decimal.c', 'read.c', 'validate.c')
rare_src += files('json_schema.c', 'model.c', 'pattern.c', 'value.c')
tools_src += files('compare.c', 'compare_objects.c', 'compare_values.c', 'link.c', 'load.c', 'tags.c', 'uri.c')
