sources += files(
  'log.c', 'log_compare.c', 'log_decode.c', 'log_dump.c', 'log_epochs.c', 'log_files.c', 'log_scrub.c',
  'log_verify.c', 'scrub_compare.c', 'storage.c',
)
