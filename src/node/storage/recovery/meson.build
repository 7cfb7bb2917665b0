sources += files('decisions.c', 'recover.c', 'recover_epochs.c', 'recover_files.c', 'recover_producers.c', 'recover_segments.c')
