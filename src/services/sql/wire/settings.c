#include "services/sql/wire/settings.h"

#include "base/err.h"
#include "base/number.h"
#include "kafka/config/sql.h"

#define MIB (INT64_C(1) << 20)
#define GIB (INT64_C(1) << 30)
#define HOUR_MS (INT64_C(60) * 60 * 1000)
#define MONTH_MS (HOUR_MS * 24 * 31)

enum {
    BASE_BYTES = 512 << 20,  /* of the process, besides what the engine counts */
    THREAD_BYTES = 32 << 20, /* likewise: a stack, and the records of a scan */
};

static const struct number {
    const char *name;
    size_t at; /* in struct sql_settings */
    int64_t least, most;
} numbers[] = {
    {"connections.max", offsetof(struct sql_settings, connections_max), 1, 2000},
    {"statements.max", offsetof(struct sql_settings, statements_max), 1, 2000},
    {"queue.timeout.ms", offsetof(struct sql_settings, queue_ms), 0, HOUR_MS},
    {"memory.bytes", offsetof(struct sql_settings, memory_bytes), 16 * MIB, GIB << 20},
    {"memory.total.bytes", offsetof(struct sql_settings, total_bytes), 16 * MIB, GIB << 20},
    {"spill.reserve.bytes", offsetof(struct sql_settings, reserve_bytes), 1, GIB << 20},
    {"spill.bytes", offsetof(struct sql_settings, spill_bytes), 0, GIB << 20},
    {"threads", offsetof(struct sql_settings, threads), 1, 256},
    {"statement.timeout.ms", offsetof(struct sql_settings, statement_ms), 0, MONTH_MS},
    {"login.timeout.ms", offsetof(struct sql_settings, login_ms), 100, HOUR_MS},
    {"login.check.ms", offsetof(struct sql_settings, check_ms), 0, MONTH_MS},
    {"send.timeout.ms", offsetof(struct sql_settings, send_ms), 100, MONTH_MS},
    {"kill.delay.ms", offsetof(struct sql_settings, kill_ms), 100, HOUR_MS},
    {"continuous.max", offsetof(struct sql_settings, continuous_max), 0, 1000},
    {"continuous.session.timeout.ms", offsetof(struct sql_settings, session_ms), 100, HOUR_MS},
};
enum { NUMBERS = sizeof numbers / sizeof *numbers };

static int64_t clamp(int64_t value, int64_t least, int64_t most) {
    if (value < least) return least;
    return value > most ? most : value;
}

static struct sql_settings default_settings(int64_t memory_bytes, int cores) {
    return (struct sql_settings){.connections_max = 200,
                                 .statements_max = clamp(cores, 16, 64),
                                 .queue_ms = 10000,
                                 .memory_bytes = clamp(memory_bytes / 4, 256 * MIB, 16 * GIB),
                                 .spill_bytes = 16 * GIB,
                                 .threads = clamp(cores, 1, 32),
                                 .statement_ms = HOUR_MS,
                                 .login_ms = 60000,
                                 .check_ms = 30000,
                                 .send_ms = HOUR_MS,
                                 .kill_ms = 5000,
                                 .continuous_max = 32,
                                 .session_ms = 6000};
}

static int read_one(struct sql_settings *settings, const char *name, const char *value,
                    struct strbuf *error) {
    if (!strcmp(name, "listeners")) return 0; /* a command line may replace them, so they are passed apart */
    const char **text = NULL;
    if (!strcmp(name, "spill.dir")) text = &settings->spill_dir;
    if (!strcmp(name, "continuous.username")) text = &settings->continuous_user;
    if (!strcmp(name, "continuous.password")) text = &settings->continuous_password;
    if (text) {
        *text = *value ? value : NULL;
        return 0;
    }

    for (const struct number *n = numbers; n < numbers + NUMBERS; n++) {
        if (strcmp(n->name, name) != 0) continue;
        if (!number_parse(kstr_of(value), n->least, n->most, (int64_t *)((char *)settings + n->at))) return 0;

        strbuf_addf(error, CONFIG_SQL "%s: write a number from %lld to %lld", name, (long long)n->least,
                    (long long)n->most);
        return OE_INVALID;
    }
    strbuf_addf(error, CONFIG_SQL "%s: there is no such setting", name);
    return OE_INVALID;
}

int sql_settings_read(struct sql_settings *settings, const struct config_layer *all, int64_t memory_bytes,
                      int cores, struct strbuf *error) {
    *settings = default_settings(memory_bytes, cores);

    for (int32_t i = 0; i < all->n; i++) {
        const char *name = config_sql_name(all->pairs[i].name);
        if (name && read_one(settings, name, all->pairs[i].value, error)) return OE_INVALID;
    }

    /* One connection alone must reach its own limit, where it spills, before it reaches this one. */
    if (!settings->total_bytes)
        settings->total_bytes = clamp(memory_bytes / 2, settings->memory_bytes * 3 / 2, INT64_MAX);
    return 0;
}

/* The engine keeps its own limit, but does not count all that it allocates, and its allocator holds more
 * address space than memory. */
int64_t sql_settings_process_limit(const struct sql_settings *settings) {
    return 2 * settings->memory_bytes + BASE_BYTES + settings->threads * THREAD_BYTES;
}
