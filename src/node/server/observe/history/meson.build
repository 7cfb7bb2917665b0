sources += files('recorder.c', 'rings.c', 'row.c', 'sample.c', 'series.c')
