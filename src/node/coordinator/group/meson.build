subdir('assignors')
subdir('classic')
subdir('consumer')
subdir('offsets')
subdir('share')
subdir('streams')

sources += files(
  'admin.c', 'assigned.c', 'check.c', 'error.c', 'metadata_hash.c', 'modern.c', 'modern_describe.c', 'modern_record.c', 'names.c',
  'progress.c', 'progress_members.c', 'record.c', 'shard.c', 'story.c', 'topic_regex.c', 'uncommitted.c',
)
