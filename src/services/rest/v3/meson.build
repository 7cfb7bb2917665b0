sources += files('acls.c', 'clusters.c', 'configs.c', 'groups.c', 'partitions.c', 'records.c', 'topics.c', 'v3.c')
