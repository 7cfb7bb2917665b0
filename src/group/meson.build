sources += files('assigned.c', 'assignor.c', 'assignor_simple.c', 'assignor_uneven.c', 'assignor_uniform.c', 'classic.c',
  'consumer.c', 'consumer_heartbeat.c', 'consumer_offsets.c', 'consumer_reconcile.c', 'consumer_record.c', 'consumer_step.c',
  'consumer_target.c', 'error.c', 'join.c', 'modern.c', 'names.c', 'offset_steps.c', 'offsets.c', 'progress.c', 'rebalance.c',
  'record.c', 'session.c', 'shard.c', 'share_group.c', 'share_heartbeat.c', 'target.c', 'task_assignor.c', 'tasks.c', 'uncommitted.c')
sources += files('admin.c', 'check.c', 'consumer_classic.c', 'consumer_convert.c', 'consumer_describe.c', 'consumer_regex.c',
  'embedded.c', 'metadata_hash.c', 'share_describe.c', 'share_offsets.c', 'share_record.c', 'share_states.c', 'story.c', 'streams.c',
  'streams_answer.c', 'streams_describe.c', 'streams_heartbeat.c', 'streams_offsets.c', 'streams_reconcile.c', 'streams_record.c',
  'streams_request.c', 'streams_target.c', 'topic_regex.c', 'topology.c', 'topology_configure.c')
