sources += files('supervisor.c', 'worker.c')
