sources += files(
  'acls.c', 'alter_partition.c', 'assign.c', 'brokers.c', 'configs.c', 'controller.c', 'create_topics.c',
  'delete_topics.c', 'elect.c', 'features.c', 'heartbeat.c', 'isr_index.c', 'partition_change.c', 'placement.c',
  'quotas.c', 'reassign.c', 'recovery.c', 'scram.c', 'token_index.c', 'tokens.c',
)
sources += files('handovers.c', 'letter_rights.c', 'links.c', 'mirrors.c', 'slow_brokers.c', 'tiered_topics.c')
