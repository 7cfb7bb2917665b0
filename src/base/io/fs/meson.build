sources += files(
  'checked_file.c', 'ephemeral_dir.c', 'file.c', 'file_modes.c', 'file_owner.c', 'file_system.c', 'folder_watch.c',
  'foreign_file.c', 'full_disk.c', 'line_file.c', 'memory_file.c', 'mount.c', 'path_walk.c', 'private_dir.c', 'real_path.c',
  'space.c', 'sync_tree.c',
)
