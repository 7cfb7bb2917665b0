sources += files(
  'add.c', 'end.c', 'entry.c', 'init.c', 'look.c', 'markers.c', 'partitions.c', 'record.c', 'shard.c', 'timer.c',
)
