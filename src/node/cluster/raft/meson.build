sources += files(
  'action.c', 'connection.c', 'convert_request.c', 'convert_response.c', 'doubt.c', 'election.c', 'fetch.c',
  'follower.c', 'voter_history.c', 'leader.c', 'observers.c', 'poll.c', 'quorum_state.c', 'raft.c', 'reconfigure.c',
  'transition.c', 'voters.c',
)
