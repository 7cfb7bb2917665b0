sources += files('align.c', 'batch.c', 'change_event.c', 'commit.c', 'resume.c', 'show.c', 'writer.c')
