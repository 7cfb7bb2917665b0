/* Translates our own errors into Kafka's codes; the only place that does. */
#ifndef OTTLA_NODE_SERVER_NETWORK_ERROR_MAP_H
#define OTTLA_NODE_SERVER_NETWORK_ERROR_MAP_H

#include <stdint.h>

#include "kafka/record/validate.h"

int16_t kerr_of_fault(enum append_fault fault);
/* Translates an enum oerr that storage has returned. */
int16_t kerr_of_storage(int err);
/* Translates the error with which a commit_waiter has ended. */
int16_t kerr_of_commit(int err);

#endif
