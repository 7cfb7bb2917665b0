sources += files(
  'advice.c', 'alert.c', 'board.c', 'book.c', 'change.c', 'checks.c', 'checks_copies.c', 'judge.c', 'label.c', 'ledger.c', 'options.c', 'prober.c', 'receiver.c',
  'rules.c', 'survey.c', 'survey_copies.c', 'survey_groups.c', 'survey_groups_kafka.c',
  'survey_transactions.c', 'watch.c', 'watch_cluster.c', 'watch_sender.c', 'watch_state.c',
  'watch_topic.c',
)
sources += files('checks_symptoms.c', 'route_check.c', 'survey_symptoms.c', 'symptom_words.c')
sources += files('checks_connectors.c', 'checks_groups.c', 'checks_work.c', 'survey_queries.c', 'trend.c')
sources += files('history.c', 'pagerduty.c', 'slack.c', 'watch_test.c')
sources += files('bootstrap_check.c', 'checks_nodes.c', 'checks_replicas.c', 'survey_disks.c', 'survey_replicas.c', 'survey_group_events.c')
sources += files('checks_web.c', 'web_reports.c')
sources += files('start_advice.c')
