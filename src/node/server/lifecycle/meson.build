sources += files(
  'advance.c', 'broker.c', 'hooks.c', 'listeners.c', 'metadata_log.c', 'publish.c', 'start.c', 'stop.c', 'stop_guard.c',
)
