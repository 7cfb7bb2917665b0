/* See redirect.h. The request waits with a timer of its loop; replicas_news_until_ms says for how long. */
#include "node/server/partitions/redirect.h"

#include "base/container_of.h"
#include "node/replica/replicas.h"
#include "node/server/network/net.h"
#include "node/server/network/request.h"
#include "node/server/node.h"
#include "node/server/partitions/partitions.h"

struct waiting {
    struct timer timer;
    struct request *request;
    void *state; /* the handler's; restored before the handler continues */
    void (*answer)(struct request *r), (*gone)(struct request *r);
};

static void end_waiting(const struct waiting *w) {
    w->request->cancel = NULL;
    w->request->state = w->state;
}

/* The metadata that the request has begun with names the old leader. */
static void answer_now(struct request *r, void (*answer)(struct request *r)) {
    request_image_again(r);
    answer(r);
}

static void on_due(struct timer *t) {
    const struct waiting *w = container_of(t, struct waiting, timer);
    end_waiting(w);
    answer_now(w->request, w->answer);
}

static void on_cancel(struct request *r) {
    struct waiting *w = r->state;
    loop_timer_cancel(r->net->loop, &w->timer);
    end_waiting(w);
    w->gone(r);
}

void redirect(struct request *r, void (*answer)(struct request *r), void (*gone)(struct request *r)) {
    int64_t until = replicas_news_until_ms(r->node->partitions->replicas);
    if (r->orphan || until <= loop_now(r->net->loop)) {
        answer_now(r, answer);
        return;
    }
    if (r->detach) r->detach(r); /* while the state is still the handler's */
    r->detach = NULL;
    struct waiting *w = request_alloc(r, sizeof *w);
    *w = (struct waiting){
        .timer.on_due = on_due, .request = r, .state = r->state, .answer = answer, .gone = gone};
    r->state = w;
    r->cancel = on_cancel;
    loop_timer_set(r->net->loop, &w->timer, until);
}
