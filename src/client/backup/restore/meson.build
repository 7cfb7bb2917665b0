sources += files(
  'acls.c', 'configs.c', 'drill.c', 'feed.c', 'plan.c', 'quotas.c', 'replicas.c', 'restore.c', 'schemas.c', 'settings.c',
  'time_cut.c', 'torn.c', 'until.c', 'uploads.c',
)
