/* The catalog's token endpoint, for clients that log in by OAuth 2. A token stands for a Kafka user's login
 * at this web process, and works only beneath /iceberg/. There are two grants:
 *
 *   client_credentials   (RFC 6749) The client's id and secret are the user's name and password.
 *   token-exchange       (RFC 8693) Iceberg's Java library renews a token with it. The header Authorization
 *                        has that token, or the password once that is refused. */
#include <stdio.h>

#include "base/base64.h"
#include "base/secret.h"
#include "services/connect/api/catalog.h"
#include "services/host/settings.h"
#include "services/http/iceberg.h"
#include "services/http/login.h"

#define TOKEN_EXCHANGE "urn:ietf:params:oauth:grant-type:token-exchange"

/* A token lasts as long as a session, but not across a restart, and some clients renew it only by the clock.
 * So they are told to come back sooner. */
enum { RENEW_SECONDS = 300, WHY_MAX = 2000, LOGIN_MAX = 16 << 10 };

/* In OAuth's form, which differs from that of the catalog's other errors. */
static void refuse_grant(struct web_request *q, int status, const char *code, const char *description) {
    q->status = status;
    json_open(&q->json, '{');
    json_text(&q->json, "error", code);
    json_text(&q->json, "error_description", description);
    json_close(&q->json, '}');
}

static bool logs_in_by_header(const struct web_request *q, const struct target *form) {
    return q->authorization && target_value(form, "client_secret").len < 0;
}

/* RFC 6749, 2.3.1 has a client form-encode both parts of a Basic login. Makes them the fields of *form.
 * false: the header has no such login, or decoding would not change it. */
static bool decode_basic_login(struct web_request *q, struct target *form) {
    static const char scheme[] = "Basic ";
    if (strncasecmp(q->authorization, scheme, strlen(scheme)) != 0) return false;

    struct strbuf pair;
    strbuf_init(&pair, LOGIN_MAX);
    const char *base64 = q->authorization + strlen(scheme), *query = NULL;
    const char *colon = base64_decode(base64, strlen(base64), &pair) ? NULL : strchr(strbuf_str(&pair), ':');
    if (colon && strpbrk(pair.s, "%+") && !strchr(pair.s, '&'))
        query = arena_printf(&q->admin.arena, "/?client_id=%.*s&client_secret=%s", (int)(colon - pair.s),
                             pair.s, colon + 1);
    wipe_strbuf(&pair);
    return query && !target_parse(form, query, &q->admin.arena);
}

static int log_in_by_form(struct web_request *q, const struct target *form, struct strbuf *why) {
    struct kstr name = target_value(form, "client_id"), password = target_value(form, "client_secret");
    if (name.len > 0 && password.len > 0)
        return web_users_by_password(q->users, name, password,
                                     &(struct web_caller){q->client, WEB_PROOF_RECENT}, &q->user, why);
    strbuf_adds(why, "give the credential as USER:PASSWORD");
    return OE_INVALID;
}

/* Sets q->user. Errors: those of web_users_by_password. */
static int identify_client(struct web_request *q, const struct target *form, struct strbuf *why) {
    if (!logs_in_by_header(q, form)) return log_in_by_form(q, form, why);

    /* Iceberg's Java library does not encode its login, so that spelling comes first. */
    struct target decoded;
    int err = web_log_in_by_header(q, WEB_PROOF_RECENT, why);
    if (err != OE_INVALID || !decode_basic_login(q, &decoded)) return err;

    strbuf_reset(why);
    return log_in_by_form(q, &decoded, why);
}

/* false: an error answer is set. */
static bool log_in_client(struct web_request *q, const struct target *form) {
    struct strbuf why;
    strbuf_init(&why, WHY_MAX);
    int err = identify_client(q, form, &why);

    if (err)
        refuse_grant(q, web_status_of_failed_login(err), "invalid_client", strbuf_str(&why));
    else if (!web_user_name(q->user))
        refuse_grant(q, 400, "unauthorized_client",
                     "send an identity provider's token to the catalog as it is");
    strbuf_free(&why);
    return q->status == 200;
}

/* false: an error answer is set. */
static bool read_form(struct web_request *q, struct target *form) {
    const char *query = arena_printf(&q->admin.arena, "/?%s", q->body.s);
    if (!query || target_parse(form, query, &q->admin.arena) || target_value(form, "grant_type").len <= 0) {
        refuse_grant(q, 400, "invalid_request", "expected a form with grant_type");
        return false;
    }

    /* An engine that asks in the name of its own user must not get its service's rights instead. */
    struct kstr grant = target_value(form, "grant_type");
    const char *subject = target_value(form, "subject_token").s ?: "";
    if (kstr_is(grant, TOKEN_EXCHANGE) &&
        strncmp(subject, WEB_CATALOG_TOKEN_PREFIX, strlen(WEB_CATALOG_TOKEN_PREFIX)) != 0)
        refuse_grant(q, 400, "invalid_grant", "only this catalog's own tokens can be exchanged");
    else if (!kstr_is(grant, TOKEN_EXCHANGE) && !kstr_is(grant, "client_credentials"))
        refuse_grant(q, 400, "unsupported_grant_type", "expected client_credentials");
    return q->status == 200;
}

/* A client that has logged in with a token gets the same one back, so that only the password begins a
 * session. If the token would end within `seconds`, it is refused, and Java's library then sends the password
 * while the token still works. false: an error answer is set. */
static bool choose_token(struct web_request *q, const struct target *form, int64_t seconds,
                         char token[WEB_TOKEN]) {
    const char *old = logs_in_by_header(q, form) ? strstr(q->authorization, WEB_CATALOG_TOKEN_PREFIX) : NULL;
    if (!old) {
        web_catalog_session_begin(q->users, q->user, token);
        return true;
    }

    snprintf(token, WEB_TOKEN, "%s", old + strlen(WEB_CATALOG_TOKEN_PREFIX));
    if (web_catalog_session_left_ms(q->users, token) / 1000 >= seconds) return true;
    refuse_grant(q, 400, "invalid_grant", "this token is about to expire; log in with the password");
    return false;
}

void catalog_issue_token(struct web_request *q) {
    struct target form;
    if (!read_form(q, &form)) return;

    int64_t seconds = q->settings->login_age_ms / 2 / 1000 + 1; /* half of its life, and never 0 */
    if (seconds > RENEW_SECONDS) seconds = RENEW_SECONDS;

    /* Where nobody logs in, any token will do. */
    char token[WEB_TOKEN] = "anybody";
    if (web_users_log_in(q->users) && (!log_in_client(q, &form) || !choose_token(q, &form, seconds, token)))
        return;

    json_open(&q->json, '{');
    json_text(&q->json, "access_token", arena_printf(&q->admin.arena, WEB_CATALOG_TOKEN_PREFIX "%s", token));
    json_text(&q->json, "token_type", "bearer");
    json_text(&q->json, "issued_token_type", "urn:ietf:params:oauth:token-type:access_token");
    json_int(&q->json, "expires_in", seconds);
    json_close(&q->json, '}');
}
