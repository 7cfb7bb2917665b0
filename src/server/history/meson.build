rare_src += files('recorder.c', 'rings.c', 'row.c', 'sample.c', 'series.c')
