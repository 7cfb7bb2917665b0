sources += files('bounds.c', 'cell.c', 'data_file.c', 'evolution.c', 'matching.c', 'row.c')
