sources += files('bucket.c', 'connections.c', 'limits.c', 'pace.c', 'quotas.c', 'rate.c')
