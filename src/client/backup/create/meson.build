sources += files(
  'commits.c', 'copy.c', 'create.c', 'ends.c', 'inherit.c', 'offline.c', 'replay.c', 'save.c', 'survey.c', 'unseen.c',
)
