/* PLAIN (RFC 4616): [authorization id] NUL user NUL password. The users are options of PlainLoginModule:
 * user_alice="password". Source: PlainSaslServer, PlainServerCallbackHandler. */
#include "kafka/security/sasl.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/mem.h"
#include "kafka/security/jaas.h"

enum { TOKENS = 3, TOKENS_COUNTED = 4 };

/* The parts between zeros; how many there are, of which at most TOKENS_COUNTED are counted. */
static int split(const uint8_t *in, size_t n, struct kbytes part[TOKENS_COUNTED]) {
    for (int parts = 0;;) {
        const uint8_t *end = n ? memchr(in, 0, n) : NULL;
        size_t len = end ? (size_t)(end - in) : n;
        part[parts++] = (struct kbytes){in, (int32_t)len};
        if (!end || parts == TOKENS_COUNTED) return parts;
        in = end + 1;
        n -= len + 1;
    }
}

static bool is_password(const struct jaas *jaas, struct kbytes user, struct kbytes password) {
    static const char class[] = "org.apache.kafka.common.security.plain.PlainLoginModule";
    char *option = xasprintf("user_%.*s", (int)user.len, (const char *)user.p);
    const char *expected = jaas ? jaas_option(jaas, class, option) : NULL;
    bool is = sasl_secret_is(expected ? expected : "", password.p, (size_t)password.len);
    free(option);
    return is && expected;
}

static int server_step(struct sasl_server *s, const struct sasl_users *users, const uint8_t *in, size_t n,
                       struct strbuf *out) {
    (void)out;
    struct kbytes part[TOKENS_COUNTED];
    int parts = split(in, n, part);
    if (parts != TOKENS)
        return sasl_refuse(s->why, "Invalid SASL/PLAIN response: expected 3 tokens, got %d", parts);
    struct kbytes acts_for = part[0], user = part[1], password = part[2];
    if (!user.len) return sasl_refuse(s->why, "Authentication failed: username not specified");

    s->user = xstrndup((const char *)user.p, (size_t)user.len); /* after a refusal, only a claim */
    s->user_len = (size_t)user.len;
    if (!password.len) return sasl_refuse(s->why, "Authentication failed: password not specified");
    if (!is_password(users->jaas, user, password))
        return sasl_refuse(s->why, "Authentication failed: Invalid username or password");
    if (acts_for.len && (acts_for.len != user.len || memcmp(acts_for.p, user.p, (size_t)user.len) != 0))
        return sasl_refuse(s->why, "Authentication failed: Client requested an authorization id that is "
                                   "different from username");
    return 0;
}

struct plain_client {
    struct sasl_client base;
    bool sent;
};

static int client_step(struct sasl_client *c, const uint8_t *in, size_t n, struct strbuf *out) {
    (void)in, (void)n;
    struct plain_client *p = (struct plain_client *)c;
    if (p->sent) return 0;
    p->sent = true;
    strbuf_add(out, "", 1);
    strbuf_adds(out, c->credentials->user);
    strbuf_add(out, "", 1);
    strbuf_adds(out, c->credentials->password);
    return OE_AGAIN;
}

const struct sasl_mechanism sasl_plain = {.name = "PLAIN",
                                          .server_size = sizeof(struct sasl_server),
                                          .client_size = sizeof(struct plain_client),
                                          .server_step = server_step,
                                          .client_step = client_step};
