/* A copy that outlives its request holds a request of its copy_text, with a sender but no connection. That
 * way access is checked and logged as it would be for the original. */
#include "node/server/coordination/topic_access.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "node/server/network/security/access.h"
#include "node/server/network/security/principal.h"

struct topic_access {
    struct group_client client;
    struct request *request; /* in a copy: owned, with its sender and the texts */
};

static bool may_describe(const struct group_client *c, struct kstr topic) {
    struct request *r = ((const struct topic_access *)c)->request;
    return access_check(r, ACL_DESCRIBE, ACL_TOPIC, topic, 1, ACCESS_FILTER);
}

static struct kstr copy_text(struct kstr s) {
    return s.len < 0 ? KSTR_NULL : (struct kstr){xstrndup(s.s ? s.s : "", (size_t)s.len), s.len};
}

static void free_copy(struct group_client *c) {
    struct topic_access *s = (struct topic_access *)c;
    struct sender *sender = (struct sender *)(uintptr_t)s->request->sender;
    free((char *)(uintptr_t)sender->type.s);
    free((char *)(uintptr_t)sender->name.s);
    free((char *)(uintptr_t)s->request->client_id.s);
    free(sender);
    free(s->request);
    free(s);
}

static struct group_client *copy_client(const struct group_client *c) {
    const struct request *from = ((const struct topic_access *)c)->request;
    struct principal who = request_principal(from);
    struct topic_access *s = xcalloc(1, sizeof *s);
    struct sender *sender = xcalloc(1, sizeof *sender);
    sender->type = copy_text(who.type);
    sender->name = copy_text(who.name);
    sender->by_token = who.by_token;
    snprintf(sender->host, sizeof sender->host, "%s", request_host(from));
    s->client = *c;
    s->request = xcalloc(1, sizeof *s->request);
    s->request->node = from->node;
    s->request->handler = from->handler;
    s->request->client_id = copy_text(from->client_id);
    s->request->sender = sender;
    return &s->client;
}

const struct group_client *topic_access_of(struct request *r) {
    if (!access_on(r->node)) return NULL;
    struct topic_access *s = request_alloc(r, sizeof *s);
    request_keep_host(r);
    *s = (struct topic_access){{may_describe, copy_client, free_copy}, r};
    return &s->client;
}
