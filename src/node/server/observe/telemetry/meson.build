sources += files('client_metrics.c', 'otlp.c')
