sources += files('recover.c', 'recover_files.c')
