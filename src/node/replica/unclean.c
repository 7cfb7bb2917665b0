/* See unclean.h. */
#include "node/replica/unclean.h"

#include "kafka/diagnosis/event.h"
#include "kafka/wire/acl.h"
#include "kafka/wire/kerr.h"
#include "node/replica/compare.h"
#include "node/replica/internal.h"
#include "node/storage/log.h"

static bool may_have_had_more(const struct replica *p, const struct serve_request *q,
                              const struct serve_answer *a) {
    if (a->error || a->diverging_epoch >= 0) return true;

    /* A follower that compares its records with newer ones cuts its log without telling the leader. */
    if (q->from.log_start == FOLLOWER_COMPARES) return log_end_offset(p->log) > p->leading->epoch_start;

    /* An empty log proves nothing, because its disk may have been replaced. */
    return q->last_epoch < 0 || q->from.offset <= q->from.log_start ||
           q->from.offset > p->leading->epoch_start;
}

static void report_harmless(const struct replica *p) {
    struct event e = event_new(EVENTS_REPLICA, "unclean-harmless");
    e.resource_type = ACL_TOPIC;
    e.resource = (struct kstr){p->topic->name, p->topic->name_len};
    e.amount = 1;
    e.text =
        KSTR("all replicas of a partition are back, and none had more than the unclean election's winner");
    event_note(&p->all->ops.events, &e);
}

void unclean_judge_fetch(struct replica *p, const struct serve_request *q, const struct serve_answer *a) {
    struct leading *leading = p->leading;
    if (!leading || p->unclean_epoch != p->leader_epoch) return;

    /* After any other error the follower asks again, with the same log. */
    if (a->error && a->error != KERR_OFFSET_OUT_OF_RANGE && a->error != KERR_OFFSET_MOVED_TO_TIERED_STORAGE)
        return;

    bool all_are_back = true;
    for (struct follower *f = leading->followers; f < leading->followers + leading->n; f++) {
        if (f->broker->id == q->from.id && !f->had_no_more) {
            if (may_have_had_more(p, q, a)) {
                p->unclean_epoch = 0;
                return;
            }
            f->had_no_more = q->from.log_start != FOLLOWER_COMPARES;
        }
        all_are_back &= f->had_no_more;
    }
    if (!all_are_back) return;

    p->unclean_epoch = 0;
    report_harmless(p);
}
