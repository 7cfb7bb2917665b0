/* A producer of librdkafka sends a batch again if its answer is lost, and only an idempotent one then stores
 * it once (KIP-98). So commands are idempotent unless the user or the cluster forbids it. Otherwise they
 * count their requests, to say whether records may have been repeated. For one producer in a process, and one
 * thread. */
#ifndef OTTLA_CLI_RECORDS_IDEMPOTENCE_H
#define OTTLA_CLI_RECORDS_IDEMPOTENCE_H

#include "cli/command.h"
#include "cli/records/librdkafka.h"
#include "client/admin/admin.h"

/* Turns idempotence on in an otherwise complete configuration, if it is possible. admin NULL: only librdkafka
 * can log in. Returns why it is not possible, as static text; NULL: the producer is idempotent. */
const char *idempotence_choose(struct cli *c, rd_kafka_conf_t *conf, struct admin *admin, const char *topic);
bool idempotence_is_on(const rd_kafka_conf_t *conf);
/* A new producer id, with the epoch 0; -1: the cluster gives none. */
int64_t idempotence_ask_id(struct admin *admin);

/* Call it before the producer is created. It does nothing for an idempotent one. */
void repeats_watch(rd_kafka_conf_t *conf);
/* Call it for each delivery report. */
void repeats_count_report(rd_kafka_event_t *report);
/* After the last report: prints a warning if a batch was sent more than once. why: from
 * idempotence_choose. */
void repeats_warn(const char *topic, const char *why);

#endif
