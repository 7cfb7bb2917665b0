sources += files('decoding.c', 'produce.c', 'serde.c')
subdir('v2')
subdir('v3')
