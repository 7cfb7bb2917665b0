sources += files('departures.c', 'recorder.c', 'rings.c', 'row.c', 'sample.c', 'series.c')
