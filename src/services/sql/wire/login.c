#include "services/sql/wire/login.h"

#include "base/assert.h"
#include "base/io/clock.h"
#include "base/io/net/connect.h"
#include "base/io/net/socket.h"
#include "base/log.h"
#include "base/secret.h"
#include "client/client.h"
#include "client/security.h"
#include "services/host/stored_keys.h"
#include "services/host/users.h"
#include "services/sql/wire/reply.h"

enum {
    SENTENCE_MAX = 8 << 10,
    /* The lockout learns of a wrong password only when the cluster has refused it. So many more guesses than
     * it allows can be under way by then. */
    CHECKS_MAX = 8,
    NAP_MS = 10,
    CHECK_MS = 3000, /* for the cluster's answer to sql_login_check */
};

/* Sends a step of the login, and reads the answer. */
static int ask(struct sql_channel *channel, enum sql_authentication step, struct kstr data,
               struct kstr *answer, struct sql_error *error) {
    sql_reply_authentication(&channel->out, step, data);
    int err = sql_channel_flush(channel);
    if (err) return err;

    char kind = 0;
    err = sql_channel_receive(channel, SQL_STARTUP_MAX, &kind, answer);
    if (err == OE_LIMIT || err == OE_MALFORMED) return sql_fail(error, "08P01", "invalid message length");
    if (err) return err;

    if (kind == SQL_MESSAGE_TERMINATE) return OE_CLOSED; /* it has no password yet */
    if (kind == SQL_MESSAGE_PASSWORD) return 0;
    return sql_fail(error, "08P01", "expected password response, got message type %d", (unsigned char)kind);
}

/* err and why: of services/host/users.h. */
static int refuse(const struct sql_applicant *applicant, int err, const struct strbuf *why,
                  struct sql_error *error) {
    if (err == OE_INVALID)
        sql_fail(error, "28P01", "password authentication failed for user \"%s\"", applicant->user);
    else if (err == OE_LIMIT)
        sql_fail(error, "28000", "login refused for user \"%s\"", applicant->user);
    else
        sql_fail(error, "57P03", "the cluster cannot check the login");

    LOG_LIMITED(LOG_INFO, "sql", "%s: %s", applicant->address, error->message);
    return sql_add_detail(error, "%s", strbuf_str(why));
}

static int keep_secret(const struct sql_applicant *applicant, struct kstr secret, struct sql_login *out,
                       struct sql_error *error) {
    out->user = applicant->user;
    out->secret = arena_strndup(applicant->memory, secret.s, (size_t)secret.len);
    return out->secret ? 0 : sql_fail_memory(error);
}

static const char *mechanism_of(const struct web_user *user) {
    const struct client_security *security = web_user_security(user);
    return security && security->mechanism ? sasl_mechanism_name(security->mechanism) : NULL;
}

/* ---- by password ---- */

static int refuse_clear_password(struct sql_error *error) {
    sql_fail(error, "28000", "this login needs the cleartext password, which is accepted only over TLS");
    sql_add_detail(error,
                   "Of Kafka's mechanisms, PostgreSQL's clients know only SCRAM-SHA-256. It works on the "
                   "SQL listener of a node, for users who have such a credential.");
    return sql_add_hint(error, "Connect to an SSL:// listener.");
}

/* After 0, the caller lowers the count again. */
static int wait_for_check(atomic_int *checks, const struct sql_channel *channel) {
    while (atomic_fetch_add(checks, 1) >= CHECKS_MAX) {
        atomic_fetch_sub(checks, 1);
        if (socket_peer_ended(channel->stream.fd)) return OE_CLOSED;
        if (clock_mono_ms() >= channel->deadline_ms) return OE_TIMEOUT;
        clock_sleep_ms(NAP_MS);
    }
    return 0;
}

static int log_in_by_password(const struct sql_authority *authority, const struct sql_applicant *applicant,
                              struct sql_login *out, struct web_user **user, struct sql_error *error) {
    if (!applicant->channel->stream.tls && !connect_is_loopback(applicant->address))
        return refuse_clear_password(error);

    struct kstr answer, password;
    int err = ask(applicant->channel, SQL_AUTHENTICATION_PASSWORD, KSTR(""), &answer, error);
    if (!err) err = sql_password_parse(answer, &password, error);
    if (!err) err = wait_for_check(authority->checks, applicant->channel);
    if (err) return err;

    struct web_caller caller = {applicant->address, WEB_PROOF_FRESH};
    struct strbuf why;
    strbuf_init(&why, SENTENCE_MAX);
    err = web_users_by_password(authority->users, kstr_of(applicant->user), password, &caller, user, &why);
    atomic_fetch_sub(authority->checks, 1);
    if (err) {
        err = refuse(applicant, err, &why, error);
    } else {
        out->mechanism = mechanism_of(*user);
        err = keep_secret(applicant, password, out, error);
    }
    strbuf_free(&why);
    return err;
}

/* ---- by SCRAM ---- */

struct scram_login {
    const struct sql_applicant *applicant;
    struct sasl_users users;
    struct sasl_server *exchange;
    struct strbuf challenge; /* the server's last message */
    bool is_proved;
};

static bool give_key(void *ctx, int8_t mechanism, struct kstr user, bool token, struct sasl_scram_key *out) {
    const struct stored_key *key = ctx;
    *out = (struct sasl_scram_key){.iterations = key->iterations,
                                   .salt = {key->salt, key->salt_len},
                                   .stored_key = {key->stored_key, key->key_len},
                                   .server_key = {key->server_key, key->key_len}};
    return key->is_known && !token;
}

static int step(struct scram_login *login, struct kstr response) {
    strbuf_reset(&login->challenge);
    return sasl_server_step(login->exchange, &login->users, (const uint8_t *)response.s, (size_t)response.len,
                            &login->challenge);
}

static struct kstr challenge_of(const struct scram_login *login) {
    return (struct kstr){strbuf_str(&login->challenge), (int32_t)login->challenge.len};
}

/* 0 when the client has sent a proof, right or wrong. */
static int exchange_proof(struct scram_login *login, struct sql_error *error) {
    static const char offered[] = "SCRAM-SHA-256\0"; /* a list, which ends with an empty name */
    struct sql_channel *channel = login->applicant->channel;
    struct kstr answer, mechanism, first;

    int err = ask(channel, SQL_AUTHENTICATION_SASL, (struct kstr){offered, sizeof offered}, &answer, error);
    if (!err) err = sql_sasl_parse(answer, &mechanism, &first, error);
    if (err) return err;
    if (!kstr_is(mechanism, offered))
        return sql_fail(error, "08P01", "client selected an invalid SASL authentication mechanism");

    /* A client may leave its first message out, and is asked for it. */
    if (first.len < 0) err = ask(channel, SQL_AUTHENTICATION_SASL_CONTINUE, KSTR(""), &first, error);
    if (err) return err;
    if (step(login, first) != OE_AGAIN) return sql_fail(error, "08P01", "malformed SCRAM message");

    err = ask(channel, SQL_AUTHENTICATION_SASL_CONTINUE, challenge_of(login), &answer, error);
    if (err) return err;
    login->is_proved = step(login, answer) == 0;
    return 0;
}

static int judge_proof(struct web_users *users, struct scram_login *login, struct sql_login *out,
                       struct sql_error *error) {
    const struct sql_applicant *applicant = login->applicant;
    struct strbuf why;
    strbuf_init(&why, SENTENCE_MAX);
    int err = web_users_by_proof(users, kstr_of(applicant->user), applicant->address, login->is_proved, &why);
    if (err) err = refuse(applicant, err, &why, error);
    strbuf_free(&why);
    if (err) return err;

    sql_reply_authentication(&applicant->channel->out, SQL_AUTHENTICATION_SASL_FINAL, challenge_of(login));

    struct strbuf keys;
    strbuf_init(&keys, SENTENCE_MAX);
    sasl_scram_keys(login->exchange, &keys);
    out->mechanism = sasl_mechanism_name(&sasl_scram_256);
    out->has_keys = true;
    err = keep_secret(applicant, (struct kstr){strbuf_str(&keys), (int32_t)keys.len}, out, error);
    wipe_strbuf(&keys);
    return err;
}

static int log_in_by_scram(struct web_users *users, struct stored_key *key,
                           const struct sql_applicant *applicant, struct sql_login *out,
                           struct sql_error *error) {
    uint64_t random[(SASL_RANDOM + 7) / 8];
    for (size_t i = 0; i < sizeof random / sizeof *random; i++) random[i] = clock_entropy();

    struct scram_login login = {.applicant = applicant,
                                .users = {.scram = give_key, .ctx = key},
                                .exchange = sasl_server_create(&sasl_scram_256, (const uint8_t *)random)};
    login.exchange->named_user = applicant->user;
    strbuf_init(&login.challenge, SASL_MESSAGE_MAX);

    int err = exchange_proof(&login, error);
    if (!err) err = judge_proof(users, &login, out, error);

    strbuf_free(&login.challenge);
    sasl_server_free(login.exchange);
    return err;
}

static int find_user_of_keys(struct web_users *users, const struct sql_applicant *applicant,
                             const struct sql_login *login, struct web_user **user, struct sql_error *error) {
    struct strbuf why;
    strbuf_init(&why, SENTENCE_MAX);
    int err = web_users_by_keys(users, applicant->user, login->secret, user, &why);
    if (err) err = sql_fail(error, "F0000", "%s", strbuf_str(&why));
    strbuf_free(&why);
    return err;
}

/* ---- either ---- */

int sql_log_in(const struct sql_authority *authority, const struct sql_applicant *applicant,
               struct sql_login *out, struct web_user **user, struct sql_error *error) {
    *out = (struct sql_login){0};
    *user = NULL;
    if (!web_users_log_in(authority->users)) {
        *user = web_users_by_session(authority->users, NULL, WEB_PROOF_RECENT);
        out->mechanism = mechanism_of(*user);
        return 0;
    }

    struct stored_key key = {.needs_password = true};
    if (authority->keys && stored_keys_ask(authority->keys, applicant->user, &key))
        return sql_fail(error, "57P03", "the node does not answer, so the login cannot be checked");

    int err = key.needs_password ? log_in_by_password(authority, applicant, out, user, error)
                                 : log_in_by_scram(authority->users, &key, applicant, out, error);
    explicit_bzero(&key, sizeof key);
    if (!err && out->has_keys) err = find_user_of_keys(authority->users, applicant, out, user, error);
    return err;
}

/* ---- checking a login again ---- */

int sql_login_check(struct sql_login_check *check, struct sql_error *error) {
    if (!check->cluster || clock_mono_ms() - check->last_ms < check->every_ms) return 0;

    struct client_options options = *check->cluster;
    options.timeout_ms = CHECK_MS;
    struct client *client;
    int err = client_create(&options, &client);
    ASSERT(!err); /* the service has checked the addresses */

    const int32_t *ids;
    int n;
    bool is_refused = client_nodes(client, &ids, &n) == OE_INVALID;
    if (is_refused) {
        sql_fail(error, "28P01", "terminating connection because its login is no longer valid");
        sql_add_detail(error, "%s", client_why(client));
    } else {
        check->last_ms = clock_mono_ms();
    }
    client_destroy(client);
    return is_refused ? OE_INVALID : 0;
}
