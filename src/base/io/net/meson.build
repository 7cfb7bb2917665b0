sources += files(
  'connect.c', 'datagram.c', 'http_client.c', 'listen.c', 'resolve.c', 'socket.c', 'stream.c',
)
