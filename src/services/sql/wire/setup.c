/* The setup's body: the cancel key; texts with NULs, which are the bootstrap list, names and values in turn,
 * and an empty name; the start-up message. */
#include "services/sql/wire/setup.h"

#include "base/bytes.h"
#include "client/bearer.h"
#include "client/fetch/near_replica.h"
#include "client/security.h"
#include "kafka/config/rest.h"
#include "kafka/config/sql.h"
#include "services/sql/wire/reply.h"

enum { SETUP_LETTER = 'U', KEY_BYTES = 8 };

static void add_pair(struct strbuf *out, const char *name, const char *value) {
    sql_reply_add_text(out, name);
    sql_reply_add_text(out, value);
}

/* A backend runs strangers' statements. It gets neither the node's own logins nor the certificate's key. */
static bool is_for_backend(const char *name, const struct sql_login *login) {
    if (!strncmp(name, "sasl.", 5)) return !login->user;
    if (!strcmp(name, CONFIG_SQL "continuous.password")) return false;
    if (!strcmp(name, CONFIG_REST_READ_ONLY) || !strcmp(name, CLIENT_RACK_KEY)) return true;
    return config_sql_name(name) || !strncmp(name, "ssl.", 4) || !strcmp(name, "security.protocol");
}

void sql_setup_write(const struct sql_setup *setup, const struct sql_login *login, struct strbuf *out) {
    size_t start = sql_reply_begin(out, SETUP_LETTER);
    sql_reply_add_u32(out, setup->key.process_id);
    sql_reply_add_u32(out, setup->key.secret);
    sql_reply_add_text(out, setup->bootstrap);

    for (int32_t i = 0; i < setup->settings.n; i++) {
        const struct config_pair *pair = &setup->settings.pairs[i];
        if (is_for_backend(pair->name, login)) add_pair(out, pair->name, pair->value);
    }
    if (login->mechanism) add_pair(out, "sasl.mechanism", login->mechanism);
    if (login->is_bearer) {
        add_pair(out, BEARER_GIVEN, login->secret);
    } else if (login->is_token) {
        sql_reply_add_text(out, "sasl.jaas.config");
        strbuf_addf(out,
                    "org.apache.kafka.common.security.scram.ScramLoginModule required tokenauth=\"true\" "
                    "username=\"%s\" password=\"%s\"",
                    login->user, login->secret);
        sql_reply_add_text(out, ";");
    } else if (login->user) {
        add_pair(out, "sasl.username", login->user);
        add_pair(out, "sasl.password", login->secret);
    }
    if (login->has_keys) add_pair(out, SCRAM_KEYS_GIVEN, "true");
    sql_reply_add_text(out, "");

    strbuf_add(out, setup->startup.s, (size_t)setup->startup.len);
    sql_reply_end(out, start);
}

/* "" at the end, too. *at stops there, where a NUL is. */
static const char *next_text(const char **at, const char *end) {
    const char *text = *at;
    *at += strlen(text);
    if (*at < end) (*at)++;
    return text;
}

int sql_setup_parse(struct kstr body, struct arena *arena, struct sql_setup *out) {
    if (body.len < KEY_BYTES) return OE_MALFORMED;
    const char *at = arena_strndup(arena, body.s, (size_t)body.len);
    if (!at) return OE_NOMEM;
    const char *end = at + body.len;

    out->key = (struct sql_cancel_key){get_u32(at), get_u32(at + 4)};
    at += KEY_BYTES;
    out->bootstrap = next_text(&at, end);

    int32_t n = 0;
    for (const char *ahead = at; *next_text(&ahead, end); n++) next_text(&ahead, end);
    struct config_pair *pairs = arena_calloc(arena, (size_t)n + 1, sizeof *pairs);
    if (!pairs) return OE_NOMEM;

    for (int32_t i = 0; i < n; i++) {
        pairs[i].name = next_text(&at, end);
        pairs[i].value = next_text(&at, end);
    }
    next_text(&at, end);
    out->settings = (struct config_layer){pairs, n};
    out->startup = (struct kstr){at, (int32_t)(end - at)};
    return 0;
}

const char *sql_setup_get(const void *setup, const char *name) {
    const struct config_layer *settings = &((const struct sql_setup *)setup)->settings;
    for (int32_t i = 0; i < settings->n; i++)
        if (!strcmp(settings->pairs[i].name, name)) return settings->pairs[i].value;
    return NULL;
}

void sql_copy_shown(char *to, size_t size, const char *text) {
    size_t len = strnlen(text, size - 1);
    while (len && (text[len] & 0xc0) == 0x80) len--;
    memcpy(to, text, len);
    memset(to + len, 0, size - len);
}
