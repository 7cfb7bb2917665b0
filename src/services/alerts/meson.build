sources += files(
  'board.c', 'book.c', 'change.c', 'alert_history.c', 'alert_keys.c', 'ledger.c', 'options.c', 'pagerduty.c', 'receiver.c', 'slack.c',
  'watch.c', 'watch_cluster.c', 'watch_sender.c', 'watch_state.c', 'watch_test.c', 'watch_topic.c', 'web_reports.c',
)
