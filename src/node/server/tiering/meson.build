sources += files('calls.c', 'clean.c', 'copy.c', 'expire.c', 'gaps.c', 'metadata.c', 'report.c', 'sweep.c', 'tier.c', 'tiering.c')
