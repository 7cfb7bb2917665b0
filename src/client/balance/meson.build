sources += files('balancer.c', 'lock.c', 'plan.c', 'planner.c', 'repair.c', 'snapshot.c', 'step.c', 'throttle.c')
