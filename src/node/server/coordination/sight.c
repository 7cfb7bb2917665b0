/* What is kept is a request of its own, without a connection, that only has a sender: so rights are asked for
 * and logged as for the first one. */
#include "node/server/coordination/sight.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "node/server/network/access.h"
#include "node/server/network/principal.h"

struct sight {
    struct group_client client;
    struct request *request; /* in a copy: owned, with its sender and the texts */
};

static bool sees(const struct group_client *c, struct kstr topic) {
    struct request *r = ((const struct sight *)c)->request;
    return access_check(r, ACL_DESCRIBE, ACL_TOPIC, topic, 1, ACCESS_FILTER);
}

static struct kstr own(struct kstr s) {
    return s.len < 0 ? KSTR_NULL : (struct kstr){xstrndup(s.s ? s.s : "", (size_t)s.len), s.len};
}

static void let_go(struct group_client *c) {
    struct sight *s = (struct sight *)c;
    struct sender *sender = (struct sender *)(uintptr_t)s->request->sender;
    free((char *)(uintptr_t)sender->type.s);
    free((char *)(uintptr_t)sender->name.s);
    free((char *)(uintptr_t)s->request->client_id.s);
    free(sender);
    free(s->request);
    free(s);
}

static struct group_client *keep(const struct group_client *c) {
    const struct request *from = ((const struct sight *)c)->request;
    struct principal who = request_principal(from);
    struct sight *s = xcalloc(1, sizeof *s);
    struct sender *sender = xcalloc(1, sizeof *sender);
    sender->type = own(who.type);
    sender->name = own(who.name);
    sender->by_token = who.by_token;
    snprintf(sender->host, sizeof sender->host, "%s", request_host(from));
    s->client = *c;
    s->request = xcalloc(1, sizeof *s->request);
    s->request->node = from->node;
    s->request->handler = from->handler;
    s->request->client_id = own(from->client_id);
    s->request->sender = sender;
    return &s->client;
}

const struct group_client *sight_of(struct request *r) {
    if (!access_on(r->node)) return NULL;
    struct sight *s = request_alloc(r, sizeof *s);
    request_keep_host(r);
    *s = (struct sight){{sees, keep, let_go}, r};
    return &s->client;
}
