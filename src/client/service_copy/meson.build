sources += files(
  'arrive.c', 'catalog.c', 'cluster.c', 'config_scan.c', 'hidden.c', 'hold.c', 'logins.c', 'missing.c',
  'positions.c', 'read.c', 'records.c', 'renamed.c', 'resume.c', 'secrets.c', 'service.c', 'share_settings.c', 'store.c',
)
