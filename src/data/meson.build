subdir('cel')
subdir('contracts')
subdir('formats')
subdir('subjects')
