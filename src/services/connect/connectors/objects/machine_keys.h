/* When a sink without keys may use the machine's own credentials (base/io/objects/credentials.h, tokens.h).
 *
 *   1. The operator has listed the bucket, or a prefix of topics.dir in it, in ottla.connect.allowed.buckets.
 *   2. Requests go to the machine's own endpoint. Nothing that the connector's creator sets can change the
 *      server, or which certificates are trusted.
 *   3. The credentials assume no role that the creator names. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_MACHINE_KEYS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_OBJECTS_MACHINE_KEYS_H

#include "base/io/objects/aws_settings.h"
#include "services/connect/connectors/objects/settings.h"

/* Rule 1. scheme: how the list's items begin, which is "" for S3. So "*" allows no other cloud. */
bool machine_keys_are_allowed(const struct connect_guards *guards, const char *scheme, const char *bucket,
                              struct kstr prefix);
/* Checks the rules for S3, and points settings->s3 at the machine's endpoint, which it borrows from *machine.
 * That is zeroed at first; free it in any case. It reads AWS's profiles, and sends nothing. Any thread. 0, or
 * OE_INVALID with the faulty key in *key. */
int machine_keys_admit(struct object_sink_settings *settings, const struct connect_config *config,
                       const struct connect_guards *guards, struct aws_settings *machine, const char **key,
                       struct connect_error *error);

#endif
