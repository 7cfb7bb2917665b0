sources += files(
  'added_partitions.c', 'commit_trail.c', 'copied_commits.c', 'offset_steps.c', 'offsets.c',
)
