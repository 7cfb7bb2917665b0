/* Says whose limit has stopped a producer: librdkafka's texts name neither the setting nor its owner. Main
 * thread. */
#ifndef OTTLA_CLI_RECORDS_LIMITS_H
#define OTTLA_CLI_RECORDS_LIMITS_H

#include "cli/command.h"
#include "cli/records/librdkafka.h"

/* Begins as {0}. It keeps the last text, so that many records with one error cost one lookup. */
struct limit_text {
    rd_kafka_resp_err_t error;
    char text[1024];
};

/* For the error of a delivery. May ask the cluster for the topic's settings. Returns kept->text. */
const char *limit_of_delivery(struct limit_text *kept, struct cli *c, const char *topic,
                              rd_kafka_resp_err_t error);
/* For a record that librdkafka did not take because of its size. Returns kept->text. */
const char *limit_of_own_size(struct limit_text *kept, const struct cli *c);

#endif
