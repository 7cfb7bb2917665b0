sources += files(
  'batch.c', 'compress.c', 'control.c', 'legacy.c', 'log_history.c', 'murmur2.c', 'reader_position.c', 'record.c',
  'shard_topics.c', 'validate.c',
)
