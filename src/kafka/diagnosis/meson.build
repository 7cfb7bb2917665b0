sources += files(
  'cause.c', 'classify.c', 'progress.c', 'symptom.c',
)
