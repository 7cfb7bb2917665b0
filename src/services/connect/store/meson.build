sources += files('cluster.c', 'configs.c', 'offsets.c', 'statuses.c', 'store.c', 'warnings.c')
