#include "base/io/objects/tokens.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/net/connect.h"
#include "base/io/objects/answer.h"
#include "base/io/objects/backend.h"
#include "base/io/objects/trust.h"
#include "base/io/thread.h"
#include "base/json/value.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/secret.h"
#include "base/time/parse.h"

#define BEARER "Bearer "

enum {
    EARLY_MS = 5 * 60000,
    PAUSE_MS = 1000, /* at least, between two questions to a source while the token is still valid */
    FAILED_PAUSE_MS = 10000,
    TIMEOUT_MS = 10000,
    METADATA_CONNECT_MS = 2000,
    NEW_POD_MS = 30000, /* for so long, a metadata service may not know a pod yet */
    LIFE_MAX_S = 7 * 86400,
    FILE_MAX = 1 << 20, /* bytes */
};

struct tokens {
    token_source *source;
    const struct cloud_account *account;
    const _Atomic int64_t *skew_ms;
    const atomic_bool *is_cancelled;
    struct http_client *http, *direct; /* the second never uses a proxy */
    bool is_command;

    struct mutex lock;            /* guards the fields below; held while the source is asked */
    char *current;                /* NULL: there has been none yet */
    int64_t renew_ms, expires_ms; /* monotonic */
    int64_t pause_s;              /* what the service has asked for, with its last failure */
    int64_t first_asked_ms;       /* monotonic; 0: the source has not been asked yet */
    int64_t service_skew_ms;      /* as in answer.h, for the service that issues the tokens */
};

static bool is_on_this_machine(const char *url) {
    int port;
    char *host = url_host(url, &port);
    bool is_loopback = host && connect_is_loopback(host);
    free(host);
    return is_loopback;
}

bool tokens_is_real_store(const struct cloud_account *account) {
    return url_is_https(account->endpoint) && !is_on_this_machine(account->endpoint);
}

/* Rule 1. */
static int check_destination(const char *url, struct strbuf *error) {
    if (url_is_https(url) || is_on_this_machine(url)) return 0;

    char *shown = url_without_login(url);
    object_fail(error, 0, "%s would get this machine's credentials without TLS: use https", shown);
    free(shown);
    return OE_INVALID;
}

/* ---- asking a service ---- */

int token_read_file(const char *path, const char *setting, char **text, struct strbuf *error) {
    size_t len;
    int err = fs_read_all(fs_real(), path, FILE_MAX, (uint8_t **)text, &len);
    if (err)
        return object_fail(error, OE_INVALID, "the file that %s names cannot be read: %s", setting,
                           oerr_text(err));

    while (len && (unsigned char)(*text)[len - 1] <= ' ') (*text)[--len] = 0;
    return 0;
}

/* The services say it in three ways. 0: the answer does not say. */
static int64_t read_life_ms(const struct jvalue *root, int64_t now_ms) {
    const char *end_time = jvalue_text(jvalue_get(root, "expireTime"));
    int64_t seconds, end_ms;

    if (!number_parse(jvalue_kstr(jvalue_get(root, "expires_in")), 1, INT32_MAX, &seconds))
        end_ms = now_ms + seconds * 1000;
    else if (!number_parse(jvalue_kstr(jvalue_get(root, "expires_on")), 1, UINT32_MAX, &seconds))
        end_ms = seconds * 1000;
    else if (!end_time || time_parse_date(end_time, NULL, &end_ms))
        return 0;
    return end_ms - now_ms < LIFE_MAX_S * 1000 ? end_ms - now_ms : LIFE_MAX_S * 1000;
}

/* false: the answer has no token that fits into a header, or does not say when it expires. */
static bool read_token(const struct jvalue *root, int64_t now_ms, struct token *token) {
    const char *text = jvalue_text(jvalue_get(root, "access_token") ?: jvalue_get(root, "accessToken"));
    token->life_ms = read_life_ms(root, now_ms);
    if (!text || !*text || token->life_ms <= 0) return false;

    for (const char *c = text; *c; c++)
        if (*c <= ' ' || *c > '~') return false;
    token->text = xstrdup(text);
    return true;
}

/* Appends OAuth's code, and the number by which Microsoft's documentation knows the error. The description
 * is left out, because it may quote the request. */
static void add_cause(const struct jvalue *root, struct strbuf *error) {
    struct store_answer codes = {0};
    const struct jvalue *cause = jvalue_get(root, "error");
    store_answer_set_code(&codes, jvalue_text(jvalue_get(cause, "status") ?: cause));
    if (*codes.code) strbuf_addf(error, " %s", codes.code);

    int64_t number;
    if (!number_parse(jvalue_kstr(jvalue_item(jvalue_get(root, "error_codes"), 0)), 0, INT64_MAX, &number))
        strbuf_addf(error, " (AADSTS%" PRId64 ")", number);
}

/* Most machines are in no cloud, and a command's user should not have to wait for the retries. A node may
 * just have started before the service, and so may a command in a new pod. */
static bool waits_for_metadata(const struct tokens *tokens, const struct token_request *request) {
    if (!tokens->is_command || tokens->current) return true;

    bool is_expected = request->is_expected || store_variable("KUBERNETES_SERVICE_HOST");
    return is_expected && clock_mono_ms() - tokens->first_asked_ms < NEW_POD_MS;
}

static bool may_pass(const struct tokens *tokens, const struct token_request *request,
                     const struct store_answer *answer) {
    int status = answer->http.status;
    if (store_answer_has_transient_status(answer)) return true;
    if (status == 410) return true; /* Azure's metadata service is being updated */
    if (!waits_for_metadata(tokens, request)) return false;

    bool is_new = !tokens->current && clock_mono_ms() - tokens->first_asked_ms < NEW_POD_MS;
    return (status == 404 && request->is_404_passing) ||
           (status / 100 == 4 && request->starts_late && is_new);
}

static int read_answer(const struct token_context *context, const struct token_request *request,
                       const struct store_answer *answer, struct token *token, struct strbuf *error) {
    const struct http_response *response = &answer->http;
    struct arena arena;
    char why[JVALUE_WHY];
    secret_arena_init(&arena);
    const struct jvalue *root = jvalue_load(strbuf_str(&response->body), response->body.len,
                                            (struct jvalue_rules){.numbers_as_strings = true}, &arena, why);
    int err = 0;

    /* A token ends by the clock of the service that has issued it. */
    int64_t now_ms;
    if (!store_answer_time(answer, &now_ms)) now_ms = context->now_ms;

    if (response->status != 200 || !read_token(root, now_ms, token)) {
        err = may_pass(context->tokens, request, answer) ? OE_AGAIN : OE_INVALID;

        char *url = url_without_login(request->url);
        strbuf_addf(error, "%.*s answers %d", (int)strcspn(url, "?"), url, response->status);
        add_cause(root, error);
        if (response->status == 200) strbuf_adds(error, " without a valid token");
        free(url);
    }
    secret_arena_free(&arena);
    return err;
}

int token_ask(const struct token_context *context, const struct token_request *request, struct token *token,
              struct strbuf *error) {
    struct tokens *tokens = context->tokens;
    bool is_metadata = request->if_absent;
    if (!is_metadata && check_destination(request->url, error)) return OE_INVALID;

    const char *body = request->form ?: request->json;
    const char *type = request->form ? "application/x-www-form-urlencoded" : "application/json";
    struct store_answer answer;
    store_answer_init(&answer);
    struct http_request http = {.url = request->url,
                                .header_lines = &answer.header_lines,
                                .headers = {{"Content-Type", body ? type : NULL}, request->header},
                                .body = body,
                                .body_len = body ? strlen(body) : 0,
                                .timeout_ms = TIMEOUT_MS,
                                .connect_ms = is_metadata ? METADATA_CONNECT_MS : 0,
                                .is_cancelled = tokens->is_cancelled};
    object_fail(error, 0, "cannot get a token for the object store: ");
    int err = http_send(is_metadata ? tokens->direct : tokens->http, &http, &answer.http, error);

    if (err && is_metadata && !answer.http.was_sent && !tokens->current)
        err = object_fail(error, waits_for_metadata(tokens, request) ? OE_AGAIN : OE_INVALID,
                          "%s (the metadata service does not answer either)", request->if_absent);
    else
        err = err ? OE_AGAIN : read_answer(context, request, &answer, token, error);

    tokens->pause_s = answer.http.asked_pause_s;
    store_answer_corrects_skew(&answer, &tokens->service_skew_ms);
    http_response_free(&answer.http);
    strbuf_free(&answer.header_lines);
    return err;
}

/* ---- renewal ---- */

static int ask_source(struct tokens *tokens, struct token *token, struct strbuf *error) {
    int64_t skew_ms = tokens->service_skew_ms ?: atomic_load(tokens->skew_ms);
    struct token_context context = {tokens->account, store_now_ms() + skew_ms,
                                    tokens_is_real_store(tokens->account), tokens};
    return tokens->source(&context, token, error);
}

/* With the lock held. A token that is still valid outlasts a source that fails. */
static int renew(struct tokens *tokens, struct strbuf *error) {
    const struct cloud_account *account = tokens->account;
    struct token token = {0};
    int64_t asked_ms = clock_mono_ms(), skew_ms = tokens->service_skew_ms;
    if (!tokens->first_asked_ms) tokens->first_asked_ms = asked_ms;
    tokens->pause_s = 0;

    /* A key that comes with the account is a connector's own, and goes where the connector says. */
    int err = account->key ? 0 : check_destination(account->endpoint, error);
    if (!err) err = ask_source(tokens, &token, error);

    /* The service refuses an assertion that was signed with a wrong time, and its answer has the right
     * one. */
    if (err && tokens->service_skew_ms != skew_ms) err = ask_source(tokens, &token, error);
    if (err && clock_mono_ms() >= tokens->expires_ms) return err;

    if (err) {
        LOG_LIMITED(LOG_WARN, "objects", "continuing with the earlier token: %s", strbuf_str(error));
    } else {
        secret_free(tokens->current);
        tokens->current = secret_copy(token.text);
        tokens->expires_ms = asked_ms + token.life_ms;
        wipe_string(token.text);
    }

    /* A metadata service returns the same token until shortly before its end. */
    int64_t due_ms = tokens->expires_ms - EARLY_MS,
            earliest_ms = clock_mono_ms() + (err ? FAILED_PAUSE_MS : PAUSE_MS);
    tokens->renew_ms = due_ms > earliest_ms ? due_ms : earliest_ms;
    strbuf_reset(error);
    return 0;
}

int tokens_get(struct tokens *tokens, char **bearer, int64_t *pause_s, struct strbuf *error) {
    mutex_lock(&tokens->lock);
    int64_t now_ms = clock_mono_ms();
    int err = now_ms >= tokens->renew_ms || now_ms >= tokens->expires_ms ? renew(tokens, error) : 0;

    if (err)
        *pause_s = tokens->pause_s;
    else
        *bearer = xasprintf(BEARER "%s", tokens->current);
    mutex_unlock(&tokens->lock);
    return err;
}

void tokens_discard(struct tokens *tokens, const char *bearer) {
    mutex_lock(&tokens->lock);
    if (!strcmp(bearer + strlen(BEARER), tokens->current)) tokens->expires_ms = 0;
    mutex_unlock(&tokens->lock);
}

struct tokens *tokens_create(token_source *source, const struct cloud_account *account,
                             const _Atomic int64_t *skew_ms, const atomic_bool *is_cancelled,
                             bool is_command) {
    struct tokens *tokens = xmalloc(sizeof *tokens);
    *tokens = (struct tokens){source,
                              account,
                              skew_ms,
                              is_cancelled,
                              trusting_client_create(NULL, NULL),
                              trusting_client_create(http_no_proxy, NULL),
                              is_command};
    mutex_init(&tokens->lock);
    return tokens;
}

void tokens_free(struct tokens *tokens) {
    if (!tokens) return;

    secret_free(tokens->current);
    mutex_destroy(&tokens->lock);
    http_client_free(tokens->http);
    http_client_free(tokens->direct);
    free(tokens);
}
