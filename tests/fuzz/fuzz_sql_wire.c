/* What a client of PostgreSQL's protocol sends: a letter and a body. The body is also read as each message
 * that has no letter of its own, and as the first step of SCRAM. */
#include <string.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/utf8.h"
#include "fuzz.h"
#include "kafka/security/sasl.h"
#include "services/sql/wire/reply.h"
#include "services/sql/wire/setup.h"

enum { MEMORY = 16 << 20 };

static void check_text(const char *text) {
    const unsigned char *at = (const unsigned char *)text;
    for (size_t left = text ? strlen(text) : 0; left;) {
        size_t n = *at < 0x80 ? 1 : utf8_sequence(at, left);
        ASSERT(n);
        at += n;
        left -= n;
    }
}

static void check_within(struct kstr part, struct kstr body) {
    ASSERT(part.len >= -1);
    if (part.len > 0) ASSERT(part.s >= body.s && part.s + part.len <= body.s + body.len);
}

/* A driver must be able to read the error, whatever it quotes. */
static void check_error(const struct sql_error *error) {
    struct strbuf out;
    strbuf_init(&out, MEMORY);
    sql_reply_error(&out, "ERROR", error, NULL);

    ASSERT(strlen(error->state) == 5 && get_u32(out.s + 1) == out.len - 1);
    for (const char *field = out.s + SQL_HEADER_BYTES; *field; field += strlen(field) + 1) check_text(field);
    strbuf_free(&out);
}

static void try_message(char kind, struct kstr body, struct arena *arena) {
    struct sql_message message;
    struct sql_error error;
    if (!sql_message_is_known(kind)) return;
    if (sql_message_parse(kind, body, arena, &message, &error)) {
        check_error(&error);
        return;
    }

    check_text(message.text);
    check_text(message.name);
    check_text(message.binding.portal);
    check_text(message.binding.statement);
    ASSERT(message.rows_max >= 0 && message.types_n * 4 <= body.len);
    for (int i = 0; i < message.binding.parameters_n; i++) check_within(message.binding.parameters[i], body);
}

/* A backend must get the start-up message as the web process has read it. */
static void pass_to_backend(struct kstr body, const char *user, struct arena *arena) {
    struct strbuf out;
    strbuf_init(&out, MEMORY);
    struct sql_login login = {.user = user, .mechanism = "PLAIN", .secret = (char[]){"secret"}};
    sql_setup_write(&(struct sql_setup){.bootstrap = "host:1", .startup = body}, &login, &out);

    struct sql_setup setup;
    struct kstr written = {out.s + SQL_HEADER_BYTES, (int32_t)out.len - SQL_HEADER_BYTES};
    int err = sql_setup_parse(written, arena, &setup);
    ASSERT(!err && kstr_equal(setup.startup, body) && !strcmp(sql_setup_get(&setup, "sasl.username"), user));
    strbuf_free(&out);
}

static void try_startup(struct kstr body, struct arena *arena) {
    struct sql_startup startup;
    struct sql_error error;
    if (sql_startup_parse(body, arena, &startup, &error)) {
        check_error(&error);
        return;
    }
    if (startup.kind != SQL_STARTUP_SESSION) return;

    ASSERT(*startup.user && *startup.database);
    check_text(startup.user);
    check_text(startup.database);
    for (int i = 0; i < startup.settings_n; i++) {
        check_text(startup.settings[i].name);
        check_text(startup.settings[i].value);
    }
    pass_to_backend(body, startup.user, arena);
}

static bool find_nobody(void *ctx, int8_t mechanism, struct kstr user, bool token,
                        struct sasl_scram_key *key) {
    ASSERT(kstr_is(user, "alice") && !token);
    return false;
}

static void try_login(struct kstr body) {
    struct kstr password, mechanism, response;
    struct sql_error error;
    if (!sql_password_parse(body, &password, &error)) ASSERT(password.len == body.len - 1);
    if (sql_sasl_parse(body, &mechanism, &response, &error) || response.len < 0) return;
    check_within(response, body);

    struct strbuf challenge;
    strbuf_init(&challenge, MEMORY);
    struct sasl_server *server = sasl_server_create(&sasl_scram_256, (uint8_t[SASL_RANDOM]){0});
    server->named_user = "alice";
    int err = sasl_server_step(server, &(struct sasl_users){.scram = find_nobody},
                               (const uint8_t *)response.s, (size_t)response.len, &challenge);
    ASSERT(err);
    sasl_server_free(server);
    strbuf_free(&challenge);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (!size || size > SQL_STARTUP_MAX) return 0;
    struct kstr body = {(const char *)data + 1, (int32_t)size - 1};
    struct arena arena;
    arena_init(&arena, MEMORY);

    try_message((char)data[0], body, &arena);
    try_startup(body, &arena);
    try_login(body);
    arena_free(&arena);
    return 0;
}
