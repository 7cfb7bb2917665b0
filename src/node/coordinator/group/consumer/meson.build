sources += files(
  'consumer.c', 'consumer_classic.c', 'consumer_convert.c', 'consumer_heartbeat.c', 'consumer_offsets.c', 'consumer_reconcile.c',
  'consumer_record.c', 'consumer_regex.c', 'consumer_step.c', 'consumer_target.c',
)
