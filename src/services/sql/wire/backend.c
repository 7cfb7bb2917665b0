/* Each message becomes a call of the session. Answers gather in the channel, and leave when the client is
 * told that we are ready, at a Flush, after an error, and whenever they are many.
 *
 * After an error in the extended protocol, all messages up to the next Sync are skipped. */
#include "services/sql/wire/backend.h"

#include "base/io/clock.h"
#include "base/io/process/child.h"
#include "client/security.h"
#include "kafka/config/rest.h"
#include "services/sql/wire/process.h"
#include "services/sql/wire/reply.h"
#include "services/sql/wire/results.h"

enum {
    CALL_MS = 15000, /* for an answer of the cluster */
    RESPONSE_MAX = 256 << 20,
};

struct backend {
    struct sql_channel channel;
    struct sql_results results;
    struct arena memory; /* holds the setup and the start-up message */
    struct sql_process process;
    struct sql_session_options options;
    struct sql_session *session;
    bool is_skipping;
    bool is_idle; /* no message has come since ReadyForQuery */
};

/* ---- messages ---- */

static int describe_statement(struct backend *backend, const char *name, struct sql_error *error) {
    const uint32_t *types;
    int types_n;
    struct sql_description rows;
    if (sql_session_describe_statement(backend->session, name, &types, &types_n, &rows, error))
        return OE_INVALID;

    sql_reply_parameter_description(&backend->channel.out, types, types_n);
    sql_reply_description(&backend->channel.out, &rows);
    return 0;
}

static int describe_portal(struct backend *backend, const char *name, struct sql_error *error) {
    struct sql_description rows;
    if (sql_session_describe_portal(backend->session, name, &rows, error)) return OE_INVALID;

    sql_reply_description(&backend->channel.out, &rows);
    return 0;
}

static int execute_portal(struct backend *backend, const struct sql_message *message,
                          struct sql_error *error) {
    bool is_suspended = false;
    if (sql_session_execute(backend->session, message->name, message->rows_max, &is_suspended, error))
        return OE_INVALID;

    if (is_suspended) sql_reply_empty(&backend->channel.out, SQL_REPLY_PORTAL_SUSPENDED);
    return 0;
}

static int call_session(struct backend *backend, char kind, const struct sql_message *message,
                        struct sql_error *error) {
    struct sql_session *session = backend->session;
    struct strbuf *out = &backend->channel.out;

    switch (kind) {
    case SQL_MESSAGE_QUERY: return sql_session_run(session, message->text, error);
    case SQL_MESSAGE_PARSE:
        if (sql_session_prepare(session, message->name, message->text, message->types, message->types_n,
                                error))
            return OE_INVALID;
        sql_reply_empty(out, SQL_REPLY_PARSE_COMPLETE);
        return 0;
    case SQL_MESSAGE_BIND:
        if (sql_session_bind(session, &message->binding, error)) return OE_INVALID;
        sql_reply_empty(out, SQL_REPLY_BIND_COMPLETE);
        return 0;
    case SQL_MESSAGE_DESCRIBE:
        if (message->is_portal) return describe_portal(backend, message->name, error);
        return describe_statement(backend, message->name, error);
    case SQL_MESSAGE_EXECUTE: return execute_portal(backend, message, error);
    case SQL_MESSAGE_CLOSE:
        if (message->is_portal)
            sql_session_close_portal(session, message->name);
        else
            sql_session_close_statement(session, message->name);
        sql_reply_empty(out, SQL_REPLY_CLOSE_COMPLETE);
        return 0;
    case SQL_MESSAGE_SYNC: return sql_session_sync(session, error);
    default: return 0;
    }
}

static void report_ready(struct backend *backend) {
    sql_control_tell_idle(backend->results.control);
    char status = sql_session_status(backend->session);
    sql_reply_bytes(&backend->channel.out, SQL_REPLY_READY, (struct kstr){&status, 1});
    backend->is_idle = true;
}

static void report_error(struct backend *backend, struct sql_error *error) {
    struct sql_results *results = &backend->results;
    sql_control_tell_idle(backend->results.control);

    /* The web process tells the client why it has ended the connection. */
    if (sql_control_is_terminated(results->control) && !strcmp(error->state, "57014")) {
        results->has_lost_client = true;
        return;
    }

    if (sql_process_is_outdated(&backend->process, error)) {
        results->has_lost_client = true;
        sql_add_hint(error, "A file that this connection needs has been replaced. Connect again.");
    }
    sql_reply_error(&backend->channel.out, results->has_lost_client ? "FATAL" : "ERROR", error,
                    results->text);
}

/* body: null if it was too long. */
static int parse_message(char kind, struct kstr body, struct arena *arena, struct sql_message *out,
                         struct sql_error *error) {
    if (body.len < 0) return sql_message_fail_length(error);
    if (kind == SQL_MESSAGE_FUNCTION_CALL)
        return sql_fail(error, "0A000", "fastpath function calls are not supported");
    return sql_message_parse(kind, body, arena, out, error);
}

static void answer_message(struct backend *backend, char kind, struct kstr body) {
    struct sql_results *results = &backend->results;
    struct sql_message message = {0};
    struct sql_error error;
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* the body is bounded */

    sql_control_begin_work(results->control);
    int err = parse_message(kind, body, &arena, &message, &error);
    results->text = message.text;
    if (err)
        sql_session_abort(backend->session);
    else
        err = call_session(backend, kind, &message, &error);

    /* A client sends Parse, Bind and Execute at once, so a cancel between them is meant for the statement. */
    bool ends_turn =
        kind == SQL_MESSAGE_QUERY || kind == SQL_MESSAGE_SYNC || kind == SQL_MESSAGE_FUNCTION_CALL;
    bool has_more = sql_channel_unread(&backend->channel).len > 0;
    sql_control_end_work(results->control, has_more && !ends_turn && !err);

    if (err) report_error(backend, &error);
    results->text = NULL;
    arena_free(&arena);

    backend->is_skipping = err && !ends_turn;
    if (ends_turn && !results->has_lost_client) report_ready(backend);
    sql_results_tell_outcome(results);
    if (err || ends_turn || kind == SQL_MESSAGE_FLUSH || backend->channel.out.len >= SQL_FLUSH_BYTES)
        sql_channel_flush(&backend->channel);
}

/* A client may continue with a COPY that has failed, until it reads the error. */
static bool is_rest_of_copy(char kind) {
    return kind == SQL_MESSAGE_COPY_DATA || kind == SQL_MESSAGE_COPY_DONE || kind == SQL_MESSAGE_COPY_FAIL;
}

/* OE_TIMEOUT: the client has stalled, or was idle for longer than it has allowed itself. As in PostgreSQL, an
 * idle transaction has no limit by default: many drivers leave one open, and it holds nothing in the
 * cluster. */
static int receive_message(struct backend *backend, char *kind, struct kstr *body) {
    int64_t timeout_ms = backend->is_idle ? sql_session_idle_timeout_ms(backend->session) : 0;
    backend->is_idle = false;

    if (timeout_ms) backend->channel.deadline_ms = clock_mono_ms() + timeout_ms;
    int err = sql_channel_receive(&backend->channel, SQL_MESSAGE_MAX, kind, body);
    backend->channel.deadline_ms = 0;
    return err;
}

static int fail_idle(const struct backend *backend, struct sql_error *error) {
    if (sql_session_status(backend->session) == 'I')
        return sql_fail(error, "57P05", "terminating connection due to idle-session timeout");
    return sql_fail(error, "25P03", "terminating connection due to idle-in-transaction timeout");
}

/* 0 when the client has left. An error ends the connection. */
static int serve_messages(struct backend *backend, struct sql_error *error) {
    while (!backend->channel.is_broken && !backend->results.has_lost_client) {
        char kind = 0;
        struct kstr body = KSTR_NULL;
        int err = receive_message(backend, &kind, &body);
        if (err == OE_CLOSED || kind == SQL_MESSAGE_TERMINATE) return 0;
        if (backend->channel.has_stalled) return sql_results_fail_stalled(&backend->results, error);
        if (err == OE_TIMEOUT) return fail_idle(backend, error);
        if (!sql_message_is_known(kind))
            return sql_fail(error, "08P01", "invalid frontend message type %d", (unsigned char)kind);
        if (err == OE_NOMEM) return sql_fail_memory(error);
        if (err == OE_MALFORMED) return sql_fail(error, "08P01", "invalid message length");

        bool is_skipped = backend->is_skipping && kind != SQL_MESSAGE_SYNC;
        if (!is_skipped && !is_rest_of_copy(kind)) answer_message(backend, kind, body);
    }
    return 0;
}

/* ---- the process ---- */

static int open_session(struct backend *backend, const struct sql_setup *setup,
                        const struct config_outside *outside, struct sql_error *error) {
    struct sql_startup startup;
    if (sql_process_begin(&backend->process, setup, outside, error)) return OE_INVALID;
    if (sql_startup_parse(setup->startup, &backend->memory, &startup, error)) return OE_INVALID;

    const struct sql_settings *settings = &backend->process.settings;
    backend->channel.stall_ms = settings->send_ms;
    backend->options = (struct sql_session_options){.cluster = {.bootstrap = setup->bootstrap,
                                                                .client_id = "ottla-sql",
                                                                .timeout_ms = CALL_MS,
                                                                .max_response = RESPONSE_MAX,
                                                                .security = backend->process.security},
                                                    .user = startup.user,
                                                    .database = startup.database,
                                                    .process_id = (int32_t)setup->key.process_id,
                                                    .settings = startup.settings,
                                                    .settings_n = startup.settings_n,
                                                    .limits = backend->process.limits,
                                                    .timeout_max_ms = settings->statement_ms,
                                                    .receiver = &backend->results.receiver,
                                                    .continuous_user = settings->continuous_user};
    bool has_login = backend->process.security && backend->process.security->mechanism;
    backend->options.runs_queries = settings->continuous_max && (!has_login || settings->continuous_user);

    const char *read_only = sql_setup_get(setup, CONFIG_REST_READ_ONLY);
    backend->options.is_read_only = read_only && !strcasecmp(read_only, "true");

    if (sql_setup_get(setup, "sasl.username"))
        backend->results.login =
            (struct sql_login_check){&backend->options.cluster, settings->check_ms, clock_mono_ms()};

    backend->results.control = sql_control_create();
    backend->options.sessions = sql_control_sessions(backend->results.control);

    sql_reply_authentication(&backend->channel.out, SQL_AUTHENTICATION_OK, KSTR(""));
    if (sql_session_open(&backend->options, &backend->session, error)) return OE_INVALID;
    if (sql_control_start(backend->results.control, backend->session))
        return sql_fail(error, "53000", "could not start a thread");

    sql_reply_backend_key(&backend->channel.out, setup->key);
    report_ready(backend);
    sql_channel_flush(&backend->channel);
    return 0;
}

static int receive_setup(struct backend *backend, struct sql_setup *setup) {
    char kind;
    struct kstr body;
    if (sql_channel_receive(&backend->channel, SQL_SETUP_MAX, &kind, &body)) return OE_INVALID;

    int err = sql_setup_parse(body, &backend->memory, setup);
    explicit_bzero((char *)body.s, (size_t)body.len);
    return err ? OE_INVALID : 0;
}

int sql_backend_run(const struct config_outside *outside) {
    child_begin("ottla-sql");

    struct backend backend = {0};
    sql_channel_init(&backend.channel, CHILD_DATA_FD);
    sql_results_init(&backend.results, &backend.channel);
    arena_init(&backend.memory, SIZE_MAX); /* the setup is bounded */

    struct sql_setup setup;
    struct sql_error error;
    int err = receive_setup(&backend, &setup);
    if (!err && (open_session(&backend, &setup, outside, &error) || serve_messages(&backend, &error)))
        sql_reply_error(&backend.channel.out, "FATAL", &error, NULL);
    sql_channel_flush(&backend.channel);

    sql_control_stop(backend.results.control);
    sql_session_close(backend.session);
    sql_control_free(backend.results.control);
    sql_process_end(&backend.process);
    arena_free(&backend.memory);
    sql_channel_free(&backend.channel);
    return err;
}
