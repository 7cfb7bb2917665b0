/* POST /api/sql runs one statement, and answers with lines of JSON as its rows come (sql_lines.h).
 *
 *   sql          the statement
 *   limit        so many rows at most
 *   time_zone    the session's; UTC without it
 *
 * The route is a client of PostgreSQL's protocol. Each request gets a backend of its own from the SQL server,
 * with the user's login and the limits of any connection. It uses the extended protocol, whose Execute stops
 * at the limit. No worker waits for the backend.
 *
 * When the reader has gone, the socket is closed, and the server cancels the statement. */
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/io/clock.h"
#include "base/io/net/socket.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/secret.h"
#include "client/security.h"
#include "services/console/api/sql_lines.h"
#include "services/console/routes.h"
#include "services/host/services.h"
#include "services/sql/libraries/libraries.h"
#include "services/sql/wire/connection.h"
#include "services/sql/wire/reply.h"
#include "services/sql/wire/server.h"

enum {
    LIMIT = 1000,
    LIMIT_MAX = 100000,
    ROW_MAX = 8 << 20, /* bytes */
    PIECE = 256 << 10, /* read at once */
    VERSION_3_0 = 3 << 16,
    POLL_MS = 250, /* how soon a reader that has gone is noticed */
    SEND_MS = 5,   /* until more of a long statement is sent */
    SIGN_OF_LIFE_MS = 5000,
};

struct run {
    int fd;                  /* to the backend; -1: there is none */
    struct strbuf statement; /* its messages */
    size_t unsent;           /* so many of their last bytes */
    struct strbuf in;        /* the beginning of a message */
    struct sql_lines lines;
    int64_t said_ms; /* when the reader was last sent something */
};

/* ---- the user ---- */

/* As in struct sql_login. The result may borrow from `room`. */
static const char *name_user(const struct web_request *q, char room[WEB_OWNER]) {
    if (!web_user_has_login(q->user)) return NULL;
    const char *name = web_user_name(q->user);
    return name ? name : web_user_owner(q->users, q->user, room);
}

/* false: an error answer is set. */
static bool check_sql_is_there(struct web_request *q) {
    struct sql_error missing;
    if (!q->services->sql)
        web_refuse(q, 503, 0,
                   "SQL is off, because one of its settings is wrong; the server's log says which");
    else if (sql_libraries_check(&missing))
        web_refuse(q, 503, 0, "%s", missing.message);
    return q->status == 200;
}

/* ---- to the backend ---- */

static void add_parameter(struct strbuf *startup, const char *name, const char *value) {
    sql_reply_add_text(startup, name);
    sql_reply_add_text(startup, value);
}

/* Returns the socket, or OE_INVALID. */
static int connect_backend(struct web_request *q, const char *zone, struct sql_error *error) {
    char room[WEB_OWNER];
    const struct client_security *security = web_user_security(q->user);
    struct sql_login login = {.user = name_user(q, room), .secret = web_user_copy_secret(q->user)};
    login.is_bearer = login.user && !web_user_name(q->user);
    if (security && security->mechanism) login.mechanism = sasl_mechanism_name(security->mechanism);

    /* What current_user gives. The cluster has accepted the token, so its subject is true. */
    char subject[WEB_NAME_MAX];
    const char *shown = login.is_bearer ? web_user_subject(q->user, subject) : login.user;

    struct strbuf startup;
    strbuf_init(&startup, SQL_STARTUP_MAX);
    sql_reply_add_u32(&startup, VERSION_3_0);
    add_parameter(&startup, "user", shown ? shown : "console");
    add_parameter(&startup, "database", "ottla");
    add_parameter(&startup, "application_name", "ottla console");
    add_parameter(&startup, "TimeZone", zone);
    sql_reply_add_text(&startup, "");

    struct sql_user user;
    sql_user_identify(q->users, q->user, &user);
    struct sql_client client = {&user, &login, .startup = {startup.s, (int32_t)startup.len}};
    snprintf(client.peer.host, sizeof client.peer.host, "%s", q->client);

    int fd =
        strbuf_ok(&startup) ? sql_server_connect(q->services->sql, &client, error) : sql_fail_memory(error);
    strbuf_free(&startup);
    secret_free(login.secret);
    return fd;
}

/* The statement and the portal have no names, there are no parameters, and all results are texts. */
static void write_statement(struct strbuf *out, const char *text, int64_t rows_max) {
    static const char zeros[8];

    size_t start = sql_reply_begin(out, SQL_MESSAGE_PARSE);
    sql_reply_add_text(out, "");
    sql_reply_add_text(out, text);
    strbuf_add(out, zeros, 2);
    sql_reply_end(out, start);

    sql_reply_bytes(out, SQL_MESSAGE_BIND, (struct kstr){zeros, sizeof zeros});
    sql_reply_bytes(out, SQL_MESSAGE_DESCRIBE, (struct kstr){"P", 2});

    start = sql_reply_begin(out, SQL_MESSAGE_EXECUTE);
    sql_reply_add_text(out, "");
    sql_reply_add_u32(out, (uint32_t)rows_max);
    sql_reply_end(out, start);

    sql_reply_empty(out, SQL_MESSAGE_SYNC);
}

/* A backend that takes nothing more has ended, and reading shows why. */
static void send_statement(struct run *run) {
    const char *end = run->statement.s + run->statement.len;
    ssize_t sent = run->unsent ? socket_send(run->fd, end - run->unsent, run->unsent, false) : OE_AGAIN;
    if (sent != OE_AGAIN) run->unsent = sent > 0 ? run->unsent - (size_t)sent : 0;
}

/* ---- from the backend ---- */

/* Takes the whole messages out of run->in. */
static enum sql_lines_state take_messages(struct run *run, struct json *out) {
    struct strbuf *in = &run->in;
    size_t at = 0;

    while (in->len - at >= SQL_HEADER_BYTES) {
        uint32_t body_len = get_u32(in->s + at + 1) - 4;
        if (body_len > ROW_MAX) return sql_lines_fail(out, "54000", "a row has more than 8 MiB; select less");
        if (in->len - at - SQL_HEADER_BYTES < body_len) break;

        struct kstr body = {in->s + at + SQL_HEADER_BYTES, (int32_t)body_len};
        enum sql_lines_state state = sql_lines_add(&run->lines, in->s[at], body, out);
        if (state == SQL_LINES_ENDED) return state;
        if (state == SQL_LINES_READY) run->unsent = run->statement.len;
        at += SQL_HEADER_BYTES + body_len;
    }

    in->len -= at;
    if (at) memmove(in->s, in->s + at, in->len);
    return SQL_LINES_GO_ON;
}

static enum sql_lines_state receive_piece(struct run *run, struct json *out) {
    char *room = strbuf_reserve(&run->in, PIECE);
    if (!room) return sql_lines_fail(out, "53200", "out of memory");

    ssize_t got = socket_recv(run->fd, room, PIECE);
    if (got == OE_AGAIN) return SQL_LINES_GO_ON;
    if (got <= 0) return sql_lines_fail(out, "08006", "the statement's process has ended");

    run->in.len += (size_t)got;
    return take_messages(run, out);
}

/* ---- the answer ---- */

static bool make_piece(struct web_request *q) {
    struct run *run = q->state;
    if (receive_piece(run, &q->json) == SQL_LINES_ENDED) return false;
    send_statement(run);

    /* Proxies end an answer that is silent for long. */
    int64_t now = clock_mono_ms();
    if (!q->json.out.len && now - run->said_ms > SIGN_OF_LIFE_MS) strbuf_adds(&q->json.out, "\n");
    if (q->json.out.len) run->said_ms = now;

    q->holds = run->in.cap + run->statement.cap;
    q->pauses = true;
    q->wait = (struct wait){run->unsent ? SEND_MS : POLL_MS, &run->fd, 1};
    return true;
}

static void end_run(struct web_request *q) {
    struct run *run = q->state;
    if (run->fd >= 0) socket_close(run->fd);
    strbuf_free(&run->statement);
    strbuf_free(&run->in);
    free(run);
}

void api_sql(struct web_request *q) {
    struct run *run = q->state = xmalloc(sizeof *run);
    *run = (struct run){.fd = -1, .lines.limit = LIMIT, .said_ms = clock_mono_ms()};
    strbuf_init(&run->statement, SQL_MESSAGE_MAX);
    strbuf_init(&run->in, 2 * ROW_MAX);
    q->done = end_run;

    struct kstr text = KSTR_NULL, zone = KSTR("UTC");
    const struct jvalue *body = web_records_body(q); /* web_body takes no long strings */
    if (!body || !web_member_long_text(q, body, "sql", &text) ||
        !web_member_text(q, body, "time_zone", &zone) ||
        !web_member_int(q, body, "limit", 1, LIMIT_MAX, &run->lines.limit) || !check_sql_is_there(q))
        return;
    if (text.len < 0 || zone.len > WEB_NAME_MAX) {
        web_refuse(q, 400, 0, "sql must be a statement, and time_zone the name of a zone");
        return;
    }

    /* One more row shows whether the limit has left any out. */
    struct sql_error error;
    write_statement(&run->statement, text.s, run->lines.limit + 1);
    run->fd = strbuf_ok(&run->statement) ? connect_backend(q, zone.s, &error) : sql_fail_memory(&error);
    web_forget_body(q);
    if (run->fd < 0) {
        web_refuse(q, 503, 0, "%s%s%s", error.message, *error.hint ? ". " : "", error.hint);
        return;
    }

    q->type = "application/x-ndjson";
    q->more = make_piece;
}

/* ---- the statements that run, also those that came by a listener ---- */

void api_sql_statements(struct web_request *q) {
    if (!check_sql_is_there(q)) return;

    struct sql_user user;
    struct sql_activity *found;
    sql_user_identify(q->users, q->user, &user);
    int n = sql_server_list(q->services->sql, &user, &found);

    struct json *j = &q->json;
    json_open(j, '[');
    for (int i = 0; i < n; i++) {
        json_open(j, '{');
        json_int(j, "process", found[i].process_id);
        json_text(j, "state", found[i].state == SQL_ACTIVITY_QUEUED ? "queued" : "running");
        json_int(j, "age_ms", clock_wall_ms() - found[i].statement_ms);
        json_text(j, "user", found[i].user);
        json_text(j, "sql", found[i].text);
        json_close(j, '}');
    }
    json_close(j, ']');
    free(found);
}

void api_cancel_sql(struct web_request *q) {
    if (!check_sql_is_there(q)) return;

    struct sql_user user;
    int64_t process;
    sql_user_identify(q->users, q->user, &user);
    if (!number_parse(q->args[0], 1, UINT32_MAX, &process) &&
        sql_server_cancel(q->services->sql, &user, (uint32_t)process))
        q->status = 204;
    else
        web_refuse(q, 404, 0, "this process runs no statement that you may cancel");
}
