sources += files(
  'assignor.c', 'consumers.c', 'create.c', 'doors.c', 'forward.c', 'instance.c', 'member.c', 'positions.c', 'produce.c',
  'records.c', 'topics.c', 'uplink.c', 'v2.c', 'visit.c',
)
