subdir('group')
subdir('runtime')
subdir('share')
subdir('txn')
