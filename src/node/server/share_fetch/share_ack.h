/* Acknowledgements of a ShareFetch or ShareAcknowledge request: checked, applied to their share partitions,
 * and written. The request continues when all of them are done. Source: KafkaApis.handleAcknowledgements,
 * validateAcknowledgementBatches, SharePartitionManager.acknowledge. */
#ifndef OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_ACK_H
#define OTTLA_NODE_SERVER_SHARE_FETCH_SHARE_ACK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/uuid.h"
#include "node/server/network/request.h"
#include "node/server/share_fetch/share_settings.h"

/* The acknowledgements for one partition, and their outcome. */
struct share_ack {
    struct uuid topic;
    int32_t index;
    const struct share_acknowledgement *batches;
    int32_t batches_n;
    struct share_acks *all;
    _Atomic int16_t error; /* the final result */
    const char *why;       /* with an error from the share partition or its state */
};

struct share_acks {
    struct request *request;
    void (*applied)(struct request *r), (*finish)(struct request *r);
    struct kstr group, member;
    struct share_settings settings;
    bool renew_known, renew; /* the request's version has RENEW; the request renews locks */
    struct share_ack *acks;
    int32_t n, next; /* next: the first that is not applied yet */
    bool asked;      /* some have reached a share partition */
    _Atomic int left;
};

/* Makes room for n partitions (false: the request's memory is full), and adds one. The batches may be those
 * of the request as they are: they have the same fields. */
bool share_acks_reserve(struct share_acks *a, size_t n);
void share_acks_add(struct share_acks *a, const struct uuid *topic, int32_t index,
                    const struct share_acknowledgement *batches, int32_t n);
/* Network loop. The caller has set the fields from `group` to `renew` and the request, whose state begins
 * with `a`, and has added the acks. `applied` (may be NULL) is called when the share partitions have them: at
 * once, or after a job. `finish` is called later, when they are written. Both run on the request's loop. */
void share_acks_begin(struct share_acks *a, void (*applied)(struct request *r),
                      void (*finish)(struct request *r));
/* In finish: for /metrics. */
void share_acks_measure(const struct share_acks *a);
/* In finish: does the answer mention it? */
bool share_ack_shown(const struct share_ack *a);
struct kstr share_ack_message(const struct share_ack *a);

#endif
