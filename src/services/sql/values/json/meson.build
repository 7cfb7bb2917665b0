sources += files('forms.c', 'sort_key.c', 'walk.c')
