subdir('rules')
subdir('survey')
sources += files('doctor.c', 'inspection.c', 'unknown.c', 'verdict.c', 'why.c')
