#include "services/sql/wire/settings.h"

#include "base/err.h"
#include "kafka/config/own.h"
#include "kafka/config/sql.h"

#define MIB (INT64_C(1) << 20)
#define GIB (INT64_C(1) << 30)

enum {
    BASE_BYTES = 512 << 20,  /* what the process needs besides what the engine counts */
    THREAD_BYTES = 32 << 20, /* likewise: a stack, and the records of a scan */
};

static const struct number {
    enum own_id id;
    size_t at; /* in struct sql_settings */
} numbers[] = {
    {OWN_SQL_CONNECTIONS_MAX, offsetof(struct sql_settings, connections_max)},
    {OWN_SQL_STATEMENTS_MAX, offsetof(struct sql_settings, statements_max)},
    {OWN_SQL_USER_SHARE_PERCENT, offsetof(struct sql_settings, share_percent)},
    {OWN_SQL_QUEUE_TIMEOUT_MS, offsetof(struct sql_settings, queue_ms)},
    {OWN_SQL_MEMORY_BYTES, offsetof(struct sql_settings, memory_bytes)},
    {OWN_SQL_MEMORY_TOTAL_BYTES, offsetof(struct sql_settings, total_bytes)},
    {OWN_SQL_SPILL_RESERVE_BYTES, offsetof(struct sql_settings, reserve_bytes)},
    {OWN_SQL_SPILL_BYTES, offsetof(struct sql_settings, spill_bytes)},
    {OWN_SQL_THREADS, offsetof(struct sql_settings, threads)},
    {OWN_SQL_STATEMENT_TIMEOUT_MS, offsetof(struct sql_settings, statement_ms)},
    {OWN_SQL_LOGIN_TIMEOUT_MS, offsetof(struct sql_settings, login_ms)},
    {OWN_SQL_LOGIN_CHECK_MS, offsetof(struct sql_settings, check_ms)},
    {OWN_SQL_SEND_TIMEOUT_MS, offsetof(struct sql_settings, send_ms)},
    {OWN_SQL_KILL_DELAY_MS, offsetof(struct sql_settings, kill_ms)},
    {OWN_SQL_CONTINUOUS_MAX, offsetof(struct sql_settings, continuous_max)},
    {OWN_SQL_CONTINUOUS_SESSION_TIMEOUT_MS, offsetof(struct sql_settings, session_ms)},
};
enum { NUMBERS = sizeof numbers / sizeof *numbers };

static int64_t clamp(int64_t value, int64_t least, int64_t most) {
    if (value < least) return least;
    return value > most ? most : value;
}

static int64_t *place_of(struct sql_settings *settings, const struct number *n) {
    return (int64_t *)((char *)settings + n->at);
}

static struct sql_settings default_settings(int64_t memory_bytes, int cores) {
    struct sql_settings settings = {0};
    for (const struct number *n = numbers; n < numbers + NUMBERS; n++)
        *place_of(&settings, n) = own_default_number(n->id);

    settings.statements_max = clamp(cores, 16, 64);
    settings.memory_bytes = clamp(memory_bytes / 4, 256 * MIB, 16 * GIB);
    settings.threads = clamp(cores, 1, 32);

    /* In a small container, a statement must begin to spill before it fills it. */
    if (memory_bytes) settings.memory_bytes = clamp(memory_bytes / 2, 64 * MIB, settings.memory_bytes);
    return settings;
}

/* The listeners are not read here, because a command line may replace them. */
static int read_one(struct sql_settings *settings, const char *key, const char *value, struct strbuf *error) {
    int id = own_find(key);
    if (id < 0) return own_reject_unknown(key, error);

    const char *text = *value ? value : NULL;
    if (id == OWN_SQL_SPILL_DIR) settings->spill_dir = text;
    if (id == OWN_SQL_READABLE_PATHS) settings->readable_paths = text;
    if (id == OWN_SQL_CONTINUOUS_USERNAME) settings->continuous_user = text;
    if (id == OWN_SQL_CONTINUOUS_PASSWORD) settings->continuous_password = text;

    for (const struct number *n = numbers; n < numbers + NUMBERS; n++)
        if ((int)n->id == id) return own_parse_number(n->id, value, place_of(settings, n), error);
    return 0;
}

int sql_settings_read(struct sql_settings *settings, const struct config_layer *all, int64_t memory_bytes,
                      int cores, struct strbuf *error) {
    *settings = default_settings(memory_bytes, cores);

    for (int32_t i = 0; i < all->n; i++) {
        const char *key = all->pairs[i].name;
        if (config_sql_name(key) && read_one(settings, key, all->pairs[i].value, error)) return OE_INVALID;
    }

    /* One connection alone must reach its own limit, where it spills, before it reaches this one. */
    int64_t least_bytes = settings->memory_bytes * 3 / 2;
    if (!settings->total_bytes) settings->total_bytes = clamp(memory_bytes / 2, least_bytes, INT64_MAX);

    /* A total that was set low for connections must not kill a continuous query at each of its starts. */
    settings->continuous_bytes = clamp(settings->total_bytes, least_bytes, INT64_MAX);
    return 0;
}

/* The engine keeps its own limit, but does not count all that it allocates, and its allocator holds more
 * address space than memory. */
int64_t sql_settings_process_limit(const struct sql_settings *settings) {
    return 2 * settings->memory_bytes + BASE_BYTES + settings->threads * THREAD_BYTES;
}
