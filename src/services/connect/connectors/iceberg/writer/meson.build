sources += files('align.c', 'batch.c', 'change_event.c', 'commit.c', 'refusal.c', 'resume.c', 'show.c', 'tombstones.c', 'writer.c')
