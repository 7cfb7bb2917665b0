/* OAUTHBEARER (RFC 7628): "n,[a=AUTHZID],^Aauth=Bearer TOKEN^A[name=value^A…]^A", where ^A is a byte 1. A
 * rejected client gets the reason as JSON and answers with ^A; the login then fails with the same text.
 * Source: OAuthBearerSaslServer, OAuthBearerClientInitialResponse, OAuthBearerSaslClient. */
#include "kafka/security/sasl.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/log.h"
#include "kafka/security/jwt.h"

enum { SENTENCE_MAX = 1 << 10, MARK = 1 };

struct oauth_server {
    struct sasl_server base;
    bool refused;
};

struct oauth_client {
    struct sasl_client base;
    bool sent, refused;
};

struct first {
    struct kstr acts_for, token;
};

static bool is_token(char c) { return isalnum((unsigned char)c) || (c && strchr("-_~+/.", c)); }

/* "Bearer TOKEN", as Kafka's clients write it. */
static bool read_auth(const char *at, const char *end, struct kstr *token) {
    static const char scheme[] = "bearer ";
    if ((size_t)(end - at) < sizeof scheme || strncasecmp(at, scheme, sizeof scheme - 1) != 0) return false;
    at += sizeof scheme - 1;
    while (at < end && *at == ' ') at++;
    const char *from = at;
    while (at < end && is_token(*at)) at++;
    bool some = at > from;
    while (at < end && *at == '=') at++;
    *token = (struct kstr){from, (int32_t)(at - from)};
    return some && at == end;
}

/* name=value; of the names only auth means something. */
static bool read_pair(const char *at, const char *end, struct first *f) {
    const char *equals = at;
    while (equals < end && isalpha((unsigned char)*equals)) equals++;
    if (equals == at || equals == end || *equals != '=' || equals + 1 == end) return false;
    for (const char *c = equals + 1; c < end; c++)
        if ((*c < 0x20 || *c > 0x7e) && !(*c && strchr("\t\r\n", *c))) return false;
    bool is_auth = equals - at == 4 && !memcmp(at, "auth", 4);
    return !is_auth || (!f->token.len && read_auth(equals + 1, end, &f->token));
}

static bool read_first(const char *at, size_t n, struct first *f) {
    const char *end = at + n, *mark = n ? memchr(at, MARK, n) : NULL;
    *f = (struct first){0};
    if (!mark || mark - at < 3 || memcmp(at, "n,", 2) != 0 || mark[-1] != ',') return false;
    if (mark - at > 3) {
        f->acts_for = (struct kstr){at + 4, (int32_t)(mark - 1 - at - 4)};
        if (mark - at < 6 || memcmp(at + 2, "a=", 2) != 0 || memchr(at + 4, ',', (size_t)f->acts_for.len))
            return false;
    }
    for (at = mark + 1; at < end && *at != MARK; at = mark + 1) {
        mark = memchr(at, MARK, (size_t)(end - at));
        if (!mark || !read_pair(at, mark, f)) return false;
    }
    return at + 1 == end && f->token.len;
}

/* The reason as JSON, which the client gets now, and again as the text of the final error. It is spelled
 * as Kafka's OAuthBearerSaslServer does: with a blank after the comma, and no escapes. So the JSON writer is
 * not used. */
static int turn_away(struct oauth_server *s, const struct jwt_rules *rules, bool scope, struct strbuf *out) {
    struct strbuf json;
    strbuf_init(&json, SENTENCE_MAX);
    strbuf_addf(&json, "{\"status\":\"%s\"", scope ? "insufficient_scope" : "invalid_token");
    for (int32_t i = 0; scope && i < rules->scopes.n; i++)
        strbuf_addf(&json, "%s%s", i ? ", " : ", \"scope\":\"[", rules->scopes.items[i]);
    strbuf_adds(&json, scope ? "]\"}" : "}");
    sasl_refuse(s->base.why, "%s", strbuf_str(&json));
    strbuf_add(out, json.s, json.len);
    strbuf_free(&json);
    s->refused = true;
    return OE_AGAIN;
}

static int let_in(struct oauth_server *s, const struct first *f, const struct jwt *t) {
    s->base.user = t->subject;
    s->base.user_len = strlen(t->subject);
    s->base.expires_ms = t->expires_ms;
    if (!f->acts_for.len || kstr_is(f->acts_for, t->subject)) return 0;
    return sasl_refuse(s->base.why,
                       "Authentication failed: Client requested an authorization id (%.*s) that is different "
                       "from the token's principal name (%s)",
                       (int)f->acts_for.len, f->acts_for.s, t->subject);
}

static int server_step(struct sasl_server *base, const struct sasl_users *users, const uint8_t *in, size_t n,
                       struct strbuf *out) {
    struct oauth_server *s = (struct oauth_server *)base;
    const struct sasl_tokens *tokens = users->tokens;
    struct first f;
    struct jwt token;
    struct strbuf why;
    if (s->refused) return OE_INVALID; /* with the text that is there already */
    if (!tokens || !read_first((const char *)in, n, &f)) return OE_INVALID;
    strbuf_init(&why, SENTENCE_MAX);
    int err =
        jwt_check(f.token.s, (size_t)f.token.len, tokens->rules, tokens->keys, tokens->now_ms, &token, &why);
    if (!err) {
        err = let_in(s, &f, &token);
    } else if (err != OE_NOTFOUND || !tokens->may_be_older) {
        LOG_LIMITED(LOG_INFO, "server", "a token is refused: %s", strbuf_str(&why));
        err = turn_away(s, tokens->rules, err == OE_RANGE, out);
    }
    strbuf_free(&why);
    return err;
}

static int client_step(struct sasl_client *base, const uint8_t *in, size_t n, struct strbuf *out) {
    struct oauth_client *c = (struct oauth_client *)base;
    if (c->sent && !n && !c->refused) return 0;
    if (c->sent && !c->refused) { /* the reason; the server refuses when it is confirmed */
        c->refused = true;
        strbuf_add(out, "\1", 1);
        return OE_AGAIN;
    }
    if (c->refused) return sasl_refuse(base->why, "the token is refused: %.*s", (int)n, (const char *)in);
    c->sent = true;
    strbuf_addf(out, "n,,\1auth=Bearer %s\1\1", base->credentials->bearer);
    return OE_AGAIN;
}

const struct sasl_mechanism sasl_oauthbearer = {.name = "OAUTHBEARER",
                                                .server_size = sizeof(struct oauth_server),
                                                .client_size = sizeof(struct oauth_client),
                                                .client_takes_long = true, /* to get its token */
                                                .server_step = server_step,
                                                .client_step = client_step};
