sources += files(
  'acl_answer.c', 'acls.c', 'admin.c', 'audit.c', 'brokers.c', 'configs.c', 'damage.c', 'events.c', 'explain.c',
  'explain_isr.c', 'explain_json.c', 'fetch.c', 'groups.c', 'groups_streams.c', 'finding.c', 'lag.c', 'lag_words.c',
  'moves.c', 'moves_begin.c', 'moves_plan.c', 'moves_progress.c', 'offsets.c', 'quorum.c', 'replay.c',
  'reset.c', 'retention.c', 'send.c', 'shares.c', 'sort.c', 'spread.c', 'stalled.c', 'times.c', 'units.c', 'users.c',
  'words.c',
)
sources += files('held_back.c', 'links.c', 'read_only.c', 'replica_logs.c', 'tiers.c', 'transaction_survey.c', 'transactions.c')
