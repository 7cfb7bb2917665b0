sources += files(
  'cgroup.c', 'child.c', 'clock.c', 'connect.c', 'descriptors.c', 'ephemeral_dir.c', 'file.c', 'http_client.c',
  'log_writer.c', 'loop.c', 'machine.c', 'mount.c', 'pages.c', 'process.c', 'program.c', 'real_path.c', 'relay.c',
  'resolve.c', 'shmem.c', 'socket.c', 'space.c', 'stream.c', 'supervisor.c', 'thread.c', 'time_slice.c', 'tls.c',
  'waiting.c', 'worker.c',
)
sources += files('confine.c', 'confine_calls.c', 'private_dir.c')
sources += files('tls_kernel.c', 'tls_key.c', 'tls_reader.c')
subdir('objects')
sources += files('folder_watch.c', 'foreign_file.c', 'readable.c')
subdir('sim')
sources += files('line_file.c')
sources += files('datagram.c', 'listen.c', 'local_zone.c')
sources += files('checked_file.c', 'full_disk.c', 'memory_file.c', 'sharded_lock.c')
sources += files('file_modes.c', 'file_owner.c', 'launch.c', 'path_walk.c', 'thread_user.c')
