sources += files('calls.c', 'clean.c', 'copy.c', 'expire.c', 'gaps.c', 'metadata.c', 'report.c', 'snapshot.c', 'sweep.c', 'job_steps.c', 'scheduler.c')
sources += files('behind.c', 'decisions.c', 'download.c', 'first_use.c', 'heartbeat.c', 'listing.c', 'reconcile.c', 'rewind.c', 'stamp.c')
