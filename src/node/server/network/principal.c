/* See principal.h. */
#include "node/server/network/principal.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "kafka/config/listeners.h"
#include "node/server/node.h"

struct principal request_principal(const struct request *r) {
    const struct identity *who = r->who;
    if (r->sender) return (struct principal){r->sender->type, r->sender->name, r->sender->by_token};
    if (!who) return (struct principal){KSTR("User"), KSTR("ANONYMOUS"), false};
    return (struct principal){KSTR("User"), {who->name, who->len}, who->by_token};
}

struct identity *identity_new(const char *name, size_t len, bool by_token) {
    struct identity *i = xmalloc(sizeof *i + len + 1);
    *i = (struct identity){.refs = 1, .by_token = by_token, .len = (int32_t)len};
    memcpy(i->name, name, len);
    i->name[len] = 0;
    return i;
}

bool identity_is(const struct identity *i, const char *name, size_t len) {
    return (size_t)i->len == len && !memcmp(i->name, name, len);
}

void identity_unref(struct identity *i) {
    if (i && !--i->refs) free(i);
}

bool tokens_allowed(const struct request *r) {
    struct principal who = request_principal(r);
    if (who.by_token || r->sender) return !who.by_token; /* the broker has looked at the listener */
    const struct node_endpoint *e = node_endpoint(r->node, request_listener(r));
    if (!e || e->protocol == PROTOCOL_PLAINTEXT) return false;
    return e->protocol != PROTOCOL_SSL || !kstr_is(who.name, "ANONYMOUS");
}
