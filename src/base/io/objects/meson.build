sources += files('folder.c', 'open.c', 's3.c', 'signature.c', 'store.c')
