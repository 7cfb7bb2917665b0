/* The settings that say which replicas should lead, and the ranking that follows from them.
 * Controllers elect by it, and tools count by it. Pure. */
#ifndef OTTLA_KAFKA_CONFIG_LEADERSHIP_H
#define OTTLA_KAFKA_CONFIG_LEADERSHIP_H

#include <stdbool.h>
#include <stdint.h>

#include "base/kstr.h"

/* A key of a topic, or the default for all brokers. Its value lists racks, the best one first. */
#define LEADER_RACKS_KEY "ottla.leader.racks"
/* A key for all brokers, so that it can be changed while the broker is down. The broker's id follows it. Its
 * value says when the maintenance began, in milliseconds since 1970. */
#define MAINTENANCE_KEY "ottla.maintenance."
/* A node that registers with this feature elects by the ranking when it is the active controller. As a
 * broker, it reports delays and heeds slow_mark.h. */
#define RANKING_FEATURE "ottla.leader.ranking"

enum { MAINTENANCE_KEY_MAX = 32 };

/* Returns `key`. */
char *maintenance_key(int32_t broker, char key[MAINTENANCE_KEY_MAX]);
/* The broker that a key puts into maintenance; -1: it is another key, or names no broker. */
int32_t maintenance_broker_of(const char *key);

/* Takes the next name off a value of LEADER_RACKS_KEY, which may be null. False: there is none left. */
bool leader_racks_next(struct kstr *racks, struct kstr *name);

/* Why a broker should not lead: bits, of which a higher one weighs more. */
enum demotion { DEMOTED_AS_SLOW = 1, DEMOTED_FOR_MAINTENANCE = 2 };

/* The replica with the lowest rank should lead; among equals, the first in the assignment.
 * 0 is the best rank. racks: the topic's preference. Both texts may be null. */
int32_t leader_rank(unsigned demotions, struct kstr rack, struct kstr racks);

#endif
