sources += files(
  'tls.c', 'tls_kernel.c', 'tls_key.c', 'tls_reader.c',
)
