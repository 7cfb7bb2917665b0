/* Sends the records of `ottla produce` by librdkafka, and reports each that does not arrive, by its place in
 * the input. One thread. */
#ifndef OTTLA_CLI_RECORDS_PRODUCE_SENDER_H
#define OTTLA_CLI_RECORDS_PRODUCE_SENDER_H

#include "cli/output.h"
#include "cli/records/idempotence.h"
#include "cli/records/librdkafka.h"
#include "cli/records/produce.h"
#include "client/admin/admin.h"
#include "cli/records/limits.h"

/* Where a record stands in the input. */
struct produce_place {
    uint64_t file : 23;   /* its index in the command's arguments; 0: standard input */
    uint64_t is_item : 1; /* `number` counts the items of an array, not lines */
    uint64_t number : 40; /* 0: the whole file */
};

struct refused_batch;

struct sender {
    struct cli *c;
    const char *topic;
    rd_kafka_conf_t *conf; /* each producer gets a copy */
    rd_kafka_t *rk;        /* may be replaced by any call that sends or waits */
    rd_kafka_queue_t *events;
    struct produce_header headers[PRODUCE_HEADERS_MAX]; /* for every record */
    int headers_n;

    struct refused_batch *refused, **refused_end; /* not explained yet; the oldest first */
    struct admin admin;                           /* for what librdkafka cannot ask; its client may be NULL */

    /* If idempotence is the command's own choice, it must not make records fail. See produce_sender.c. */
    bool has_chosen_idempotence;
    int64_t delaying_batches;                     /* that were rejected while other records waited */
    int64_t sent_at_restart;                      /* `sent` at the last fatal error; -1: there was none */
    int64_t bytes_in_flight, max_bytes_in_flight; /* the limit holds only for a chosen idempotence */
    int64_t max_in_flight;
    struct report_list {
        VEC_OF(rd_kafka_event_t *);
    } stranded;     /* owned: the reports of the records that a fatal error has left unsent */
    int64_t serial; /* the number of records given to librdkafka */

    struct limit_text limit;
    struct progress progress;
    int64_t started_ms, in_flight, sent, failed, bytes; /* records; `bytes`: of keys and values */
    int64_t complaints;
    int64_t in_doubt;               /* failed records that may have been written nevertheless */
    const char *why_not_idempotent; /* static; NULL: the producer is idempotent */
    struct repeats repeats;
    bool timed_out;  /* a record has */
    bool was_denied; /* the ACLs have refused a record */
};

/* Creates the producer from the command's options; c, topic and the headers are set. 0, or an exit status
 * after one line. Call sender_free in either case. */
int sender_start(struct sender *s);
void sender_free(struct sender *s);
/* Copies the record, and waits while the queue is full. */
void sender_send(struct sender *s, const struct produce_record *r, struct produce_place place);
/* Takes the reports that have come, and sends again what has to be. */
void sender_tend(struct sender *s);
/* After a fatal error of a producer that the user wanted to be idempotent. */
bool sender_has_given_up(const struct sender *s);
/* Counts a record as failed, and says why. */
void sender_complain(struct sender *s, struct produce_place place, const char *why);
/* Waits until each record has arrived or failed. librdkafka gives up a record after --timeout-ms. */
void sender_finish(struct sender *s);

/* "orders.csv: line 7". Returns text. */
enum { PRODUCE_PLACE_TEXT = 4200 };
const char *produce_place_text(const struct cli *c, struct produce_place place,
                               char text[PRODUCE_PLACE_TEXT]);

#endif
