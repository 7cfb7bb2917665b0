/* GSSAPI (RFC 4752): the client's ticket; the server's offer of layers, of which Kafka uses none; the
 * client's choice, with the name to act for, where ours says none: its own. Source: GssKrb5Server and
 * GssKrb5Client of the JDK, SaslServerCallbackHandler. */
#include "kafka/security/sasl.h"

#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "kafka/security/kerberos.h"

enum { TEXT_MAX = 32 << 10, NO_LAYER = 1, CHOICE = 4 };

struct gss_server {
    struct sasl_server base;
    struct kerberos_login *login;
    enum { TICKET, CONFIRMED, OFFERED } state;
};

static int offer(struct gss_server *s, struct strbuf *out) {
    static const uint8_t layers[CHOICE] = {NO_LAYER};
    s->state = OFFERED;
    return kerberos_wrap(s->login, layers, sizeof layers, out) ? OE_AGAIN : OE_INVALID;
}

/* If there is an answer for the client, the offer follows it. */
static int take_ticket(struct gss_server *s, const uint8_t *in, size_t n, struct strbuf *out) {
    struct strbuf why;
    strbuf_init(&why, TEXT_MAX);
    int err = kerberos_accept(s->login, in, n, out, &why);
    if (err == OE_INVALID) LOG_LIMITED(LOG_INFO, "server", "a ticket is refused: %s", strbuf_str(&why));
    strbuf_free(&why);
    if (err) return err;
    s->state = CONFIRMED;
    return out->len ? OE_AGAIN : offer(s, out);
}

/* The layer, three bytes of a size that means nothing without one, and the authorization id. */
static int take_choice(struct gss_server *s, const uint8_t *in, size_t n) {
    struct strbuf choice, principal, user;
    strbuf_init(&choice, TEXT_MAX);
    strbuf_init(&principal, TEXT_MAX);
    strbuf_init(&user, TEXT_MAX);
    bool good = kerberos_unwrap(s->login, in, n, &choice) && choice.len >= CHOICE && choice.s[0] == NO_LAYER;
    if (good && !kerberos_who(s->login, &principal, &user)) {
        LOG_LIMITED(LOG_INFO, "server", "sasl.kerberos.principal.to.local.rules has no user for %s",
                    strbuf_str(&principal));
        good = false;
    }
    size_t authzid_len = choice.len > CHOICE ? choice.len - CHOICE : 0;
    if (good && authzid_len &&
        (authzid_len != principal.len || memcmp(choice.s + CHOICE, principal.s, authzid_len) != 0) &&
        (authzid_len != user.len || memcmp(choice.s + CHOICE, user.s, authzid_len) != 0))
        good = false;
    if (good) {
        s->base.user_len = user.len;
        s->base.user = strbuf_detach(&user);
    }
    strbuf_free(&choice);
    strbuf_free(&principal);
    if (!good) strbuf_free(&user);
    return good ? 0 : OE_INVALID;
}

static int server_step(struct sasl_server *base, const struct sasl_users *users, const uint8_t *in, size_t n,
                       struct strbuf *out) {
    struct gss_server *s = (struct gss_server *)base;
    if (!users->kerberos) return OE_INVALID;
    if (!s->login) s->login = kerberos_begin(users->kerberos);
    switch (s->state) {
    case TICKET: return take_ticket(s, in, n, out);
    case CONFIRMED: return offer(s, out);
    default: return take_choice(s, in, n);
    }
}

static void server_end(struct sasl_server *base) { kerberos_end(((struct gss_server *)base)->login); }

/* ---- the client's side ---- */

struct gss_client {
    struct sasl_client base;
    struct kerberos_login *login;
    enum { ENTERING, CHOOSING, CHOSEN } state;
};

static int enter(struct gss_client *c, const uint8_t *in, size_t n, struct strbuf *out) {
    struct strbuf why;
    strbuf_init(&why, SASL_WHY);
    int err = kerberos_enter(c->login, c->base.credentials->host, in, n, out, &why);
    if (err == OE_INVALID) sasl_refuse(c->base.why, "Kerberos: %s", strbuf_str(&why));
    if (!err) c->state = CHOOSING;
    strbuf_free(&why);
    return err ? err : OE_AGAIN;
}

static int choose(struct gss_client *c, const uint8_t *in, size_t n, struct strbuf *out) {
    static const uint8_t none[CHOICE] = {NO_LAYER};
    struct strbuf offered;
    strbuf_init(&offered, TEXT_MAX);
    bool good = kerberos_unwrap(c->login, in, n, &offered) && offered.len >= CHOICE &&
                offered.s[0] & NO_LAYER && kerberos_wrap(c->login, none, sizeof none, out);
    strbuf_free(&offered);
    c->state = CHOSEN;
    return good ? OE_AGAIN : sasl_refuse(c->base.why, "the server requires a GSSAPI security layer");
}

static int client_step(struct sasl_client *base, const uint8_t *in, size_t n, struct strbuf *out) {
    struct gss_client *c = (struct gss_client *)base;
    if (!c->login) c->login = kerberos_begin(base->credentials->kerberos);
    switch (c->state) {
    case ENTERING: return enter(c, in, n, out);
    case CHOOSING: return choose(c, in, n, out);
    default: return 0;
    }
}

static void client_end(struct sasl_client *base) { kerberos_end(((struct gss_client *)base)->login); }

const struct sasl_mechanism sasl_gssapi = {.name = "GSSAPI",
                                           .server_size = sizeof(struct gss_server),
                                           .client_size = sizeof(struct gss_client),
                                           .server_takes_long = true,
                                           .client_takes_long = true,
                                           .server_step = server_step,
                                           .server_end = server_end,
                                           .client_step = client_step,
                                           .client_end = client_end};
