# Whole nodes in the simulator (`ottla sim`, src/sim); suite 'sim'. ThreadSanitizer does not follow a switch of stacks.
# A cluster's seed takes 1 to 2 s of a processor, one of a single node 0.3 to 0.5 s. The first seeds are quick tests. The others,
# up to 500 and 400, are slow ones, in pieces that CI can take in turn. `make sim` plays many more.
if get_option('b_sanitize') != 'thread'
  single = ['sim', '--nodes', '1', '--seconds', '60', '--quiet']
  cluster = ['sim', '--seconds', '60', '--quiet']
  test('nodes', ottla, args: single + ['--seeds', '50'], suite: 'sim', timeout: 600)
  test('nodes-clusters', ottla, args: cluster + ['--seeds', '25'], suite: 'sim', timeout: 600)
  test('tiering', ottla, args: ['sim', '--tiering', '--seconds', '20', '--seeds', '2', '--quiet'], suite: 'sim', timeout: 600)
  test('links', ottla, args: ['sim', '--links', '--seconds', '20', '--seeds', '2', '--quiet'], suite: 'sim', timeout: 600)
  test('files', ottla, args: ['sim', '--files', '--seconds', '30', '--seeds', '4', '--quiet'], suite: 'sim', timeout: 600)
  if get_option('b_sanitize') == 'none'
    foreach first : range(5, 55, 25)
      seeds = ['--seed', first.to_string(), '--seeds', '25']
      test('more-clusters/files-@0@'.format(first), ottla, args: cluster + ['--files'] + seeds, suite: 'sim', timeout: 600)
    endforeach
    test('more-tiering/single', ottla, args: single + ['--tiering', '--seeds', '60'], suite: 'sim', timeout: 600)
    foreach first : range(1, 100, 20)
      seeds = ['--seed', first.to_string(), '--seeds', '20']
      test('more-tiering/@0@'.format(first), ottla, args: cluster + ['--tiering'] + seeds, suite: 'sim', timeout: 600)
    endforeach
    foreach first : range(1, 60, 10)
      seeds = ['--seed', first.to_string(), '--seeds', '10']
      test('more-links/@0@'.format(first), ottla, args: cluster + ['--links'] + seeds, suite: 'sim', timeout: 600)
    endforeach
    foreach first : range(51, 500, 90)
      test('more-nodes/@0@'.format(first), ottla, args: single + ['--seed', first.to_string(), '--seeds', '90'], suite: 'sim', timeout: 600)
    endforeach
    foreach first : range(26, 400, 25)
      test('more-clusters/@0@'.format(first), ottla, args: cluster + ['--seed', first.to_string(), '--seeds', '25'], suite: 'sim', timeout: 600)
    endforeach
  endif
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
