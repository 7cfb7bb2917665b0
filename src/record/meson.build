sources += files('batch.c', 'compress.c', 'control.c', 'legacy.c', 'record.c', 'shard_topics.c', 'validate.c')
