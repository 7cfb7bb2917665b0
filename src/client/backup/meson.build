sources += files(
  'acls.c', 'backup.c', 'catalog.c', 'create.c', 'feed.c', 'hasher.c', 'latest.c', 'leader.c', 'plan.c', 'point.c', 'prune.c',
  'restore.c', 'runs.c', 'save.c', 'settings.c', 'survey.c', 'verify.c',
  'configs.c', 'naming.c', 'replicas.c', 'schemas.c', 'time_cut.c', 'until.c', 'uploads.c',
)
sources += files('copy.c', 'coverage.c', 'inherit.c', 'offline.c', 'omissions.c', 'shrinkage.c')
sources += files('ends.c', 'replay.c', 'torn.c')
sources += files('drill.c')
sources += files('services.c')
