/* Finds out which acknowledged records a topic has really stored. One with ottla.invalid.records=dead-letter
 * also acknowledges invalid records, and leaves their offsets unused. Blocks; on the request's worker. */
#ifndef OTTLA_SERVICES_CONSOLE_API_READ_BACK_H
#define OTTLA_SERVICES_CONSOLE_API_READ_BACK_H

#include "client/admin/admin.h"
#include "client/producer/producer.h"

/* topic: with its authorized operations. true also if the user cannot see its configuration. */
bool read_back_is_needed(struct admin *a, const struct metadata_response_metadata_response_topic *topic);

/* records: with their results. Sets is_stored[i] for each that it finds. false: not all could be checked,
 * because a leader does not answer or an open transaction hides them. */
bool read_back(struct admin *a, const struct metadata_response_metadata_response_topic *topic,
               const struct producer_record *records, int n, bool *is_stored);

#endif
