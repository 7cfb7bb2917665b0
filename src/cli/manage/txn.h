/* ottla txn. */
#ifndef OTTLA_CLI_MANAGE_TXN_H
#define OTTLA_CLI_MANAGE_TXN_H

#include <stdint.h>

#include "api/describe_producers.h"
#include "api/describe_transactions.h"
#include "api/list_transactions.h"
#include "cli/admin.h"

/* All matching transactions, in the arena; v[i] is known to node (*nodes)[i]. 0 or an exit status. */
int txn_ask_list(struct admin *a, const struct list_transactions_request *q,
                 struct list_transactions_response_transaction_state **v, int32_t **nodes, int32_t *n);

/* Gets one transaction from its coordinator. If that has an error, it is in (*s)->error_code. 0 or an exit
 * status. */
int txn_ask(struct admin *a, const char *id, struct describe_transactions_response_transaction_state **s);

/* txn_open.c: the transactions that partitions know of. */

/* A producer that writes to a partition. */
struct txn_found {
    struct kstr topic;
    int32_t partition, node; /* node: the one that reported it */
    struct describe_producers_response_producer_state p;
};

struct txn_finding {
    struct txn_found *v; /* from the arena */
    int32_t n, cap;
    int32_t replica; /* ask this node about all partitions that it has; -1: ask their leaders */
    bool open_only;
    int64_t before_ms; /* last written before this time; only with open_only */
};

/* Adds the producers of a topic (NULL: all topics) and partition (-1: all). 0 or an exit status, here and
 * below. */
int txn_ask_producers(struct admin *a, struct txn_finding *f, const char *topic, int64_t partition);
/* Keeps only the transactions that no coordinator will end. */
int txn_keep_hanging(struct admin *a, struct txn_finding *f);
int txn_send_abort(struct admin *a, const struct txn_found *x);

extern const struct cli_option txn_producers_options[], txn_hanging_options[], txn_abort_options[];
int txn_producers(struct cli *c);
int txn_find_hanging(struct cli *c);
int txn_abort(struct cli *c);

#endif
