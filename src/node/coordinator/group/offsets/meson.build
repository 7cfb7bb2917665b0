sources += files(
  'commit_trail.c', 'copied_commits.c', 'offset_steps.c', 'offsets.c',
)
