sources += files(
  'catch_up_limit.c', 'due_list.c', 'fetch_read.c', 'fetch_session.c', 'fetch_watch.c', 'follower_fetch.c', 'follower_session.c',
)
