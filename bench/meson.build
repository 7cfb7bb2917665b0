# The programs that bench/compare uses: load, coordinate, and floor, with which brokers are compared.
load = executable('load', ['load.c', 'storm.c', 'watch.c', 'target.c', 'figures.c'], generated,
  include_directories: [inc, include_directories('..')], link_with: libottla, dependencies: deps)
floor = executable('floor', ['floor.c', 'seal.c'], generated, include_directories: [inc, include_directories('..')], link_with: libottla,
  dependencies: deps)
coordinate = executable('coordinate', ['coordinate.c', 'exchange.c', 'transactions.c', 'rebalance.c', 'rebalance_classic.c',
  'rebalance_consumer.c', 'commits.c', 'target.c', 'figures.c'], generated, include_directories: [inc, include_directories('..')],
  link_with: libottla, dependencies: deps)
# The clients of bench/capacity.
traffic = executable('traffic', ['traffic/main.c', 'traffic/leaders.c', 'traffic/producer.c', 'traffic/consumer.c', 'exchange.c', 'target.c',
  'figures.c'], generated, include_directories: [inc, include_directories('..')], link_with: libottla, dependencies: deps)
# A long line between its nodes.
delay = executable('delay', 'delay.c', generated, include_directories: inc, link_with: libottla, dependencies: deps)
# What bench/loops preloads into them.
shared_module('lock_times', 'lock_times.c', name_prefix: '', override_options: ['b_sanitize=none'])
# What bench/slow-disk and bench/capacity preload to make a folder slow.
slow_calls = shared_module('slow_calls', 'slow_calls.c', name_prefix: '', override_options: ['b_sanitize=none'])
# The planner of `ottla cluster balance`, for a large cluster.
executable('balance', 'balance.c', generated, include_directories: inc, link_with: libottla, dependencies: deps)
# A thousand simulated brokers and their controllers. ThreadSanitizer does not follow a switch of stacks.
if get_option('b_sanitize') != 'thread'
  controller = executable('controller', ['controller.c', 'crowd.c', 'figures.c'], generated,
    include_directories: [inc, include_directories('..')], link_with: libottla, dependencies: deps)
  test('controller', controller, args: ['-e', '-b', '60', '-p', '3000'], suite: 'bench', timeout: 120)
endif
test('load and floor', python, args: [files('test_bench.py'), load, floor], suite: 'bench', timeout: 120)
test('coordinate', python, args: [files('test_coordinate.py'), coordinate, ottla], suite: 'bench', timeout: 120)
test('load by TLS', python, args: [files('test_secured.py'), load, floor, ottla], suite: 'bench', timeout: 120)
test('slow disk', python, args: [files('test_slow_disk.py'), ottla], depends: slow_calls, suite: 'bench', timeout: 300)
test('capacity', python, args: [files('test_capacity.py'), traffic, load, ottla], depends: delay, suite: 'bench', timeout: 600)
