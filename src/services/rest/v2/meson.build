sources += files(
  'assignor.c', 'consumers.c', 'create.c', 'forward.c', 'instance.c', 'login.c', 'member.c', 'peers.c', 'positions.c', 'produce.c',
  'records.c', 'topics.c', 'uplink.c', 'v2.c', 'visit.c',
)
