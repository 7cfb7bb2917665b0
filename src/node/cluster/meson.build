subdir('controller')
subdir('image')
subdir('log')
subdir('raft')
