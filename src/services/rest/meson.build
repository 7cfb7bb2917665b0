sources += files('decoding.c', 'lenient.c', 'produce.c', 'serde.c')
subdir('v2')
subdir('v3')
