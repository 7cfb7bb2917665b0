sources += files(
  'journal.c', 'journal_file.c', 'journal_log.c', 'journal_replay.c', 'journal_trim.c',
)
