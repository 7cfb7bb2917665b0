subdir('endpoints')
subdir('events')
subdir('history')
subdir('telemetry')
