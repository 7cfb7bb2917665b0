sources += files('manifest.c', 'record.c', 'segment.c')
