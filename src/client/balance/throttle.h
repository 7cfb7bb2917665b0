/* The balancer's throttles (KIP-73), beside those of the operator.
 *
 * Every rate and every list entry that the balancer writes begins with two zeros: "0052428800", "007:4".
 * Brokers read them as the same numbers, and keep the text. So the settings themselves say whose they are,
 * and a balancer can clean up after a killed one without any other record. It changes no other values.
 *
 * One thread, which holds the lock. All functions block, and return 0 or ADMIN_FAILED. */
#ifndef OTTLA_CLIENT_BALANCE_THROTTLE_H
#define OTTLA_CLIENT_BALANCE_THROTTLE_H

#include "client/balance/step.h"

/* Limits the step's copies to `rate` bytes a second for each broker, beyond what producers write to its
 * partitions. Sets *is_overruled if the operator has a rate for all brokers, which then applies instead. */
int balance_throttle_set(struct admin *a, const struct step *step, const struct snapshot *s, int64_t rate,
                         bool *is_overruled);
/* Removes what any balancer has set. */
int balance_throttle_clear(struct admin *a, const struct snapshot *s);
/* Rebuilds the step that an earlier balancer left running, for step_check and step_cancel. It borrows from
 * the snapshot and the admin's arena. */
int balance_throttle_find_step(struct admin *a, const struct snapshot *s, struct step *step);

#endif
