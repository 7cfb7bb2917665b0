/* A producer of librdkafka sends a batch again if its answer is lost, and only an idempotent one then stores
 * it once (KIP-98). So commands are idempotent unless the user or the cluster forbids it. Otherwise they
 * count their requests, to say whether records may have been repeated. One thread. */
#ifndef OTTLA_CLI_RECORDS_IDEMPOTENCE_H
#define OTTLA_CLI_RECORDS_IDEMPOTENCE_H

#include "cli/command.h"
#include "cli/records/librdkafka.h"
#include "client/admin/admin.h"

bool idempotence_is_on(const rd_kafka_conf_t *conf);
/* Why a producer with this otherwise complete configuration cannot be idempotent, as static text; NULL: no
 * reason is known. admin NULL: only librdkafka can log in. */
const char *idempotence_obstacle(struct cli *c, const rd_kafka_conf_t *conf, struct admin *admin,
                                 const char *topic);
/* An idempotent producer with a copy of the configuration. NULL, without a message: librdkafka refuses it. */
rd_kafka_t *idempotence_create(const rd_kafka_conf_t *like);
/* A new producer id, with the epoch 0; -1: the cluster gives none. */
int64_t idempotence_ask_id(struct admin *admin);

/* A Produce request of librdkafka has one batch, and a batch has one report. So further requests are
 * retries. */
struct repeats {
    _Atomic int64_t requests; /* counted on librdkafka's threads, and only without idempotence */
    _Atomic int64_t answers;  /* counted only with acks=1, where an answer with an error means "not stored" */
    int64_t batches;
};

/* Call it before the producer is created. `repeats` is zeroed, and outlives the producer. */
void repeats_watch(struct repeats *repeats, rd_kafka_conf_t *conf);
/* Call it for each delivery report. */
void repeats_count_report(struct repeats *repeats, rd_kafka_event_t *report);
/* After the last report: prints a warning if a batch may have been stored more than once. why: why the
 * producer is not idempotent, or NULL. */
void repeats_warn(const struct repeats *repeats, const char *topic, const char *why);

#endif
