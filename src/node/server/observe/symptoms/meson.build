sources += files(
  'symptom_report.c', 'waiting_clients.c',
)
