sources += files('doctor.c', 'inspection.c', 'verdict.c', 'why.c')
