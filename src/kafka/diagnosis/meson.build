sources += files(
  'cause.c', 'progress.c', 'symptom.c',
)
