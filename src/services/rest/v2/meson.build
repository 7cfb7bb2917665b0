sources += files(
  'consumers.c', 'create.c', 'forward.c', 'instance.c', 'login.c', 'peers.c', 'produce.c', 'records.c', 'topics.c',
  'v2.c', 'visit.c',
)
