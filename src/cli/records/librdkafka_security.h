/* What a Java client's settings say about security, for librdkafka, which has other names for some of them
 * and cannot read all that Java's key stores hold. */
#ifndef OTTLA_CLI_RECORDS_LIBRDKAFKA_SECURITY_H
#define OTTLA_CLI_RECORDS_LIBRDKAFKA_SECURITY_H

#include <stdbool.h>

#include "cli/records/librdkafka.h"

struct strbuf;

/* Is it one of the settings that rdk_secure reads? librdkafka is not given these as they are. */
bool rdk_secures(const char *name);
/* Sets what they say; get answers NULL for what is not set. 0, or OE_INVALID with one line in *error. */
int rdk_secure(rd_kafka_conf_t *conf, const char *(*get)(const void *from, const char *name),
               const void *from, struct strbuf *error);

#endif
