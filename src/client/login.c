#include "client/login.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "client/bearer.h"
#include "client/security.h"
#include "kafka/wire/api.h"
#include "kafka/wire/kerr.h"

__attribute__((format(printf, 2, 3))) static int refuse(struct client_login *l, const char *format, ...) {
    va_list args;
    va_start(args, format);
    vsnprintf(l->why, sizeof l->why, format, args);
    va_end(args);
    return OE_INVALID;
}

static void wipe(struct strbuf *b) {
    if (b->s) explicit_bzero(b->s, b->cap);
}

static int take_bearer(struct client_login *l) {
    struct strbuf why;
    strbuf_init(&why, sizeof l->why);
    int err = bearer_token(l->security->bearer, &l->bearer, &why);
    if (err) refuse(l, "%s", strbuf_str(&why));
    l->who.bearer = strbuf_str(&l->bearer);
    strbuf_free(&why);
    return err ? OE_INVALID : 0;
}

/* What the mechanism's first step needs and others have. */
static int prepare(struct client_login *l) {
    char name[CONNECT_NAME];
    if (l->who.kerberos) {
        connect_name(l->host, name);
        memcpy(l->host, name, sizeof name);
        l->who.host = l->host;
    }
    return l->security->bearer ? take_bearer(l) : 0;
}

void client_login_begin(struct client_login *l, const struct client_security *s, const char *host) {
    uint64_t random[(SASL_RANDOM + 7) / 8];
    for (size_t i = 0; i < sizeof random / sizeof *random; i++) random[i] = clock_entropy();
    client_login_end(l);
    l->security = s;
    l->exchange = sasl_client_create(s->mechanism, &l->who, (const uint8_t *)random);
    strbuf_init(&l->challenge, SASL_MESSAGE_MAX);
    strbuf_init(&l->token, SASL_MESSAGE_MAX);
    strbuf_init(&l->bearer, SASL_MESSAGE_MAX);
    snprintf(l->host, sizeof l->host, "%s", host);
    l->who = s->who;
    sasl_handshake_request_init(&l->handshake);
    l->handshake.mechanism = kstr_of(sasl_mechanism_name(s->mechanism));
    l->key = API_SASL_HANDSHAKE;
    l->at_least = 1;
    l->request = &l->handshake;
}

/* The mechanism's next token, after the server's. */
static int next(struct client_login *l) {
    int err = l->key == API_SASL_HANDSHAKE ? prepare(l) : 0;
    if (err) return err;
    wipe(&l->token);
    strbuf_reset(&l->token);
    err = sasl_client_step(l->exchange, (const uint8_t *)l->challenge.s, l->challenge.len, &l->token);
    if (err == OE_INVALID) return refuse(l, "%s", l->exchange->why);
    if (!err) return 0;
    sasl_authenticate_request_init(&l->authenticate);
    l->authenticate.auth_bytes = (struct kbytes){(const uint8_t *)l->token.s, (int32_t)l->token.len};
    l->key = API_SASL_AUTHENTICATE;
    l->at_least = 0;
    l->request = &l->authenticate;
    return OE_AGAIN;
}

static int handshake_answered(struct client_login *l, const struct sasl_handshake_response *r) {
    struct strbuf names;
    if (!r->error_code) return OE_AGAIN;
    if (r->error_code != KERR_UNSUPPORTED_SASL_MECHANISM)
        return refuse(l, "does not accept logins: %s", kerr_name(r->error_code));
    strbuf_init(&names, SASL_WHY);
    for (int32_t i = 0; i < r->mechanisms_n; i++)
        strbuf_addf(&names, "%s%.*s", i ? ", " : "", (int)r->mechanisms[i].len, r->mechanisms[i].s);
    refuse(l, "does not accept %s, only %s", sasl_mechanism_name(l->security->mechanism), strbuf_str(&names));
    strbuf_free(&names);
    return OE_UNSUPPORTED;
}

static int token_answered(struct client_login *l, const struct sasl_authenticate_response *r) {
    struct kstr said = r->error_message.len > 0 ? r->error_message : kstr_of(kerr_name(r->error_code));
    if (r->error_code) return refuse(l, "%.*s", (int)said.len, said.s);
    l->lifetime_ms = r->session_lifetime_ms;
    strbuf_reset(&l->challenge);
    if (r->auth_bytes.len > 0) strbuf_add(&l->challenge, r->auth_bytes.p, (size_t)r->auth_bytes.len);
    return strbuf_ok(&l->challenge) ? OE_AGAIN : refuse(l, "the node's response is too long");
}

int client_login_answer(struct client_login *l, const union client_login_response *r) {
    int err = l->key == API_SASL_HANDSHAKE ? handshake_answered(l, &r->handshake)
                                           : token_answered(l, &r->authenticate);
    if (err != OE_AGAIN) client_login_end(l);
    return err;
}

int client_login_step(struct client_login *l) {
    int err = next(l);
    if (err != OE_AGAIN) client_login_end(l);
    return err;
}

bool client_login_takes_long(const struct client_login *l) {
    return l->security->mechanism->client_takes_long;
}

void client_login_end(struct client_login *l) {
    if (!l->exchange) return;
    sasl_client_free(l->exchange);
    l->exchange = NULL;
    wipe(&l->token);
    wipe(&l->bearer);
    strbuf_free(&l->challenge);
    strbuf_free(&l->token);
    strbuf_free(&l->bearer);
}
