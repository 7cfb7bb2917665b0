sources += files(
  'tls.c',
)
