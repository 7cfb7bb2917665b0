/* Recognizes a topic with the configurations of ottla's connectors by its records (rule 5 of renamed.h). That
 * takes only the right to read them, which every copy has.
 *
 * The first record shows whether the topic has Kafka Connect's format, so other topics cost one fetch. Such a
 * topic is ottla's if a record has a note (client/state/table.h), and no worker of Kafka Connect has written
 * its session key since. No I/O. Any thread. */
#ifndef OTTLA_CLIENT_SERVICE_COPY_CONFIG_SCAN_H
#define OTTLA_CLIENT_SERVICE_COPY_CONFIG_SCAN_H

#include "api/fetch.h"
#include "client/state/table.h"

/* Begins as zeros, with `next` at the start of the log. */
struct config_scan {
    int64_t next; /* the offset to fetch */
    bool is_done;
    bool is_ottlas;  /* the result */
    bool has_format; /* the topic has Kafka Connect's format, so the scan reads the whole log */
};

/* Can a topic with so many partitions and this setting hold configurations? Ask for each of its settings. */
bool config_scan_is_needed(int32_t partitions, struct kstr key, struct kstr value);
/* How much the next fetch should ask for. */
int32_t config_scan_fetch_bytes(const struct config_scan *scan);
/* Takes the answer to a fetch at `next`, which has no error and which no quota has emptied. false: it has no
 * record, although the log continues. Apache Kafka may have compacted the rest away (KAFKA-17076), but ottla
 * only holds records back for a while. */
bool config_scan_take(struct config_scan *scan, const struct fetch_response_partition_data *answer);

/* A state_decision for workers, which makes sure that a scan recognizes their topic. */
bool config_scan_add_stamp(void *unused, const struct state_table *configs, struct state_batch *batch);

#endif
