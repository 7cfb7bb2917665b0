sources += files('forms.c', 'sort_key.c', 'untyped.c', 'walk.c')
