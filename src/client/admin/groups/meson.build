sources += files('batch.c', 'commit.c', 'coordinators.c', 'groups.c', 'groups_streams.c', 'reset.c', 'shares.c')
