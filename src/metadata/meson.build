sources += files('acls.c', 'delta.c', 'image.c', 'principals.c', 'record.c', 'topic.c', 'topic_name.c', 'topics.c')
sources += files('cluster.c', 'configs.c', 'difference.c', 'objects.c', 'scram.c', 'snapshot.c', 'token.c', 'version.c')
