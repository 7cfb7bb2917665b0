# Whole nodes in the simulator (`ottla sim`, src/sim); suite 'sim'. ThreadSanitizer does not follow a switch of stacks.
# The first seeds are quick tests. CI plays new ones for each commit (commit_cases.py), and `make search` plays thousands.
if get_option('b_sanitize') != 'thread'
  single = ['sim', '--nodes', '1', '--seconds', '60', '--quiet']
  cluster = ['sim', '--seconds', '60', '--quiet']
  test('nodes', ottla, args: single + ['--seeds', '50'], suite: 'sim', timeout: 600)
  test('nodes-clusters', ottla, args: cluster + ['--seeds', '25'], suite: 'sim', timeout: 600)
  test('tiering', ottla, args: ['sim', '--tiering', '--seconds', '20', '--seeds', '2', '--quiet'], suite: 'sim', timeout: 600)
  test('links', ottla, args: ['sim', '--links', '--seconds', '20', '--seeds', '2', '--quiet'], suite: 'sim', timeout: 600)
  test('files', ottla, args: ['sim', '--files', '--seconds', '30', '--seeds', '4', '--quiet'], suite: 'sim', timeout: 600)
  test('nodes-several', ottla, args: ['sim', '--nodes', '1', '--seeds', '60', '--seconds', '30', '--clusters', '3', '--quiet'], suite: 'sim',
    timeout: 600)
  client_sim = executable('client_sim', 'client/faults.c', 'client/stories.c', 'client/world.c', generated, include_directories: inc,
    link_with: libottla, dependencies: deps)
  test('client', client_sim, suite: 'sim', timeout: 600)
  overload_sim = executable('overload_sim', 'overload.c', generated, include_directories: inc, link_with: libottla, dependencies: deps)
  foreach story : ['paused', 'leaderless']
    test('overload/' + story, overload_sim, args: [story], suite: 'sim', timeout: 120)
  endforeach
  test('nodes-replay', find_program('replay.py'), args: [ottla], suite: 'sim', timeout: 300)
endif
