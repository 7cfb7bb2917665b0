sources += files(
  'assignor.c', 'assignor_simple.c', 'assignor_uneven.c', 'assignor_uniform.c', 'target.c', 'target_job.c',
)
