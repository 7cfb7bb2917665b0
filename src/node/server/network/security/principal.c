/* See principal.h. */
#include "node/server/network/security/principal.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "kafka/config/listeners.h"
#include "kafka/wire/text.h"
#include "node/server/node.h"

struct principal request_principal(const struct request *r) {
    const struct identity *who = r->who;
    if (r->sender)
        return (struct principal){r->sender->type, r->sender->name, r->sender->by_token, r->sender->by_scram};
    if (!who) return (struct principal){KSTR("User"), KSTR("ANONYMOUS"), false};
    return (struct principal){KSTR("User"), {who->name, who->len}, who->by_token, who->by_scram};
}

/* The name is repaired like the names in ACLs and quotas, or a rule that denies it would not match. */
struct identity *identity_new(const char *name, size_t len, bool by_token) {
    struct kstr given = {name, (int32_t)len};
    size_t size = text_repair(given, NULL, SIZE_MAX);

    struct identity *i = xmalloc(sizeof *i + size + 1);
    *i = (struct identity){.refs = 1, .by_token = by_token, .len = (int32_t)size};
    text_repair(given, i->name, size);
    i->name[size] = 0;
    return i;
}

bool identity_is(const struct identity *i, const char *name, size_t len) {
    struct identity *other = identity_new(name, len, false);
    bool same = i->len == other->len && !memcmp(i->name, other->name, (size_t)i->len);
    identity_unref(other);
    return same;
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
