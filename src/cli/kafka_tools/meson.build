sources += files(
  'acls.c', 'broker_api_versions.c', 'client_metrics.c', 'cluster.c', 'configs.c', 'configs_quotas.c', 'console.c',
  'console_consumer.c', 'console_format.c', 'console_producer.c', 'console_share_consumer.c', 'consumer_groups.c',
  'consumer_groups_describe.c', 'consumer_perf.c', 'delegation_tokens.c', 'delete_records.c', 'dispatch.c',
  'dump_log.c', 'dump_log_index.c', 'e2e_latency.c', 'features.c', 'get_offsets.c', 'group_tool.c',
  'group_tool_reset.c', 'groups.c', 'leader_election.c', 'log_dirs.c', 'metadata_quorum.c', 'perf.c', 'producer_perf.c',
  'quorum_voters.c', 'reassign_moves.c', 'reassign_partitions.c', 'reassign_plan.c', 'replica_verification.c',
  'server.c', 'share_consumer_perf.c', 'share_groups.c', 'share_tool.c', 'storage.c', 'streams_application_reset.c',
  'streams_groups.c', 'streams_groups_describe.c', 'tool.c', 'tool_client.c', 'tool_java.c', 'tool_options.c',
  'topics.c', 'topics_describe.c', 'transactions.c', 'verifiable.c', 'verifiable_consumer.c', 'verifiable_producer.c',
  'verifiable_share_consumer.c',
)
