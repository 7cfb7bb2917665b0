sources += files('folder.c', 's3.c', 'signature.c', 'store.c')
