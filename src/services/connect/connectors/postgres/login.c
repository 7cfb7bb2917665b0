/* Opens a connection (connection.h).
 *
 * libpq fills each option that it is not given from the process's environment and home, which belong to the
 * operator and not to whoever creates a connector. So it is given a value for each of those. In a string of
 * options, unlike in an array, an empty value counts as given, and the last one of a name wins. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/io/clock.h"
#include "base/io/fs/file.h"
#include "base/io/net/connect.h"
#include "base/log.h"
#include "services/connect/connectors/postgres/connection.h"

/* For the options where an empty value means a file in the home. */
#define NO_FILE "/dev/null/none"

enum { LOGIN_MS = 10000, WAIT_SLICE_MS = 250, OPTIONS_MAX = 64 << 10, TLS_FILES = 3, STATE_LENGTH = 5 };

struct login {
    struct strbuf options;
    struct file *files[TLS_FILES]; /* open until libpq has read them */
    int files_n;
};

/* ---- libpq's options ---- */

static void add_option(struct login *login, const char *name, const char *value) {
    strbuf_addf(&login->options, " %s='", name);
    for (const char *c = value; *c; c++) {
        if (*c == '\'' || *c == '\\') strbuf_adds(&login->options, "\\");
        strbuf_add(&login->options, c, 1);
    }
    strbuf_adds(&login->options, "'");
}

/* Gives its default to each option whose variable is set, whichever options this version of libpq has. */
static int override_environment(struct login *login, const struct libpq *pq, struct connect_error *error) {
    /* No value of the option `service` means "none". */
    if (getenv("PGSERVICE"))
        return connect_fail(error, OE_INVALID,
                            "The node's environment has PGSERVICE, which would give a service file's "
                            "settings to each connector. Start the node without it.");

    struct pg_option *known = pq->conninfoParse("", NULL);
    if (!known) return connect_fail(error, OE_AGAIN, "libpq has no memory");

    for (const struct pg_option *option = known; option->keyword; option++) {
        if (!option->variable || !getenv(option->variable)) continue;

        const char *value = option->default_value ? option->default_value : "";
        add_option(login, option->keyword, strcmp(option->keyword, "sslcertmode") ? value : "allow");
    }
    pq->conninfoFree(known);
    return 0;
}

/* libpq gets the file that was judged, by its descriptor. */
static int add_file(struct login *login, const char *name, const char *path,
                    const struct connect_guards *guards, struct connect_error *error) {
    if (!path || !*path) return 0;
    int rc = connect_guard_path(guards, path, error);
    if (rc) return rc;

    struct file *file;
    rc = fs_open(fs_real(), path, FS_READ, &file);
    if (rc) return connect_fail(error, OE_INVALID, "Cannot read %s (%s): %s", path, name, oerr_text(rc));
    login->files[login->files_n++] = file;

    char link[32];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file->fd);
    add_option(login, name, link);
    return connect_guard_file(guards, file->fd, error);
}

static const char *find_system_roots(void) {
    static const char *const paths[] = {"/etc/ssl/certs/ca-certificates.crt",
                                        "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"};
    struct fs_stat stat;
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        if (!fs_stat(fs_real(), paths[i], &stat)) return paths[i];
    return paths[0];
}

static int add_tls(struct login *login, const struct postgres_target *target,
                   const struct connect_guards *guards, struct connect_error *error) {
    char mode[16];
    snprintf(mode, sizeof mode, "%s", target->ssl_mode ? target->ssl_mode : "prefer");
    for (char *c = mode; *c; c++) *c = (char)tolower((unsigned char)*c);
    add_option(login, "sslmode", mode);

    add_option(login, "sslrootcert", strncmp(mode, "verify", 6) ? NO_FILE : find_system_roots());
    add_option(login, "sslcert", NO_FILE);
    add_option(login, "sslkey", NO_FILE);
    add_option(login, "sslcrl", NO_FILE);
    /* Without a password for an encrypted key, OpenSSL would ask at the terminal. */
    bool has_password = target->key_password && *target->key_password;
    add_option(login, "sslpassword", has_password ? target->key_password : "none");

    int rc = add_file(login, "sslrootcert", target->root_cert, guards, error);
    if (!rc) rc = add_file(login, "sslcert", target->cert, guards, error);
    if (!rc) rc = add_file(login, "sslkey", target->key, guards, error);
    return rc;
}

static void add_target(struct login *login, const struct postgres_target *target) {
    /* With hostaddr, the name only serves to check the certificate. */
    add_option(login, "host", target->host);
    strbuf_addf(&login->options, " port=%d", target->port);
    add_option(login, "dbname", target->database);
    add_option(login, "user", target->user);
    add_option(login, "password", target->password ? target->password : "");
    add_option(login, "passfile", NO_FILE);
    add_option(login, "application_name", target->application ? target->application : "ottla");
    if (target->is_for_replication) add_option(login, "replication", "database");

    /* A server that asks for Kerberos gets no ticket of the process, because no realm has this service. */
    strbuf_adds(&login->options,
                " gssencmode=disable krbsrvname=no-such-service client_encoding=UTF8"
                " keepalives=1 keepalives_idle=20 keepalives_interval=10 keepalives_count=3");
}

/* ---- an attempt ---- */

/* The SQLSTATE of the last error in a verbose message: "FATAL:  28P01: password authentication failed". */
static const char *find_state(const char *message) {
    const char *state = NULL;
    for (const char *at = message; (at = strstr(at, ":  ")); at++) {
        const char *word = at + 3;
        bool is_state = strspn(word, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") == STATE_LENGTH &&
                        !strncmp(word + STATE_LENGTH, ": ", 2);
        if (is_state) state = word;
    }
    return state;
}

/* libpq has no codes for the failures that it finds itself. Those that no waiting helps have these words. */
static bool is_lasting_failure(const struct postgres *db, const char *message) {
    static const char *const words[] = {"certificate", "private key", "does not support SSL",
                                        "GSSAPI",      "invalid ",    "authentication method"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strstr(message, words[i])) return true;
    return db->lacks_password;
}

static int fail_login(struct postgres *db, const struct postgres_target *target,
                      struct connect_error *error) {
    const char *message = db->pq.errorMessage(db->conn);
    const char *state = find_state(message);
    int code;

    db->lacks_password = db->pq.connectionNeedsPassword(db->conn);
    if (state) {
        snprintf(db->state, sizeof db->state, "%.*s", STATE_LENGTH, state);
        code = postgres_sort_state(db->state) == OE_AGAIN ? OE_AGAIN : OE_INVALID;
        message = state + STATE_LENGTH + 2;
    } else {
        code = is_lasting_failure(db, message) ? OE_INVALID : OE_AGAIN;
        const char *introduction_end = strstr(message, " failed: ");
        if (introduction_end) message = introduction_end + strlen(" failed: ");
    }

    return connect_fail(error, code, "Cannot connect to PostgreSQL at %s:%d: %.*s", target->host,
                        target->port, (int)strcspn(message, "\n"), message);
}

static void log_notice(void *unused, const char *message) {
    LOG_LIMITED(LOG_DEBUG, "connect", "PostgreSQL says %.*s", (int)strcspn(message, "\n"), message);
}

static int try_address(struct postgres *db, const char *options, const struct postgres_target *target,
                       struct connect_error *error) {
    int64_t deadline_ms = clock_mono_ms() + LOGIN_MS;

    db->state[0] = 0;
    db->conn = db->pq.connectStart(options);
    if (!db->conn) return connect_fail(error, OE_AGAIN, "libpq has no memory");
    if (db->pq.status(db->conn) == PQ_CONNECTION_BAD) return fail_login(db, target, error);

    /* A failed login has no result, so its SQLSTATE can only be had from the message. */
    db->pq.setErrorVerbosity(db->conn, PQ_ERRORS_VERBOSE);
    db->pq.setNoticeProcessor(db->conn, log_notice, NULL);

    for (int step = PQ_POLLING_WRITING; step != PQ_POLLING_OK;) {
        if (step == PQ_POLLING_FAILED) return fail_login(db, target, error);
        if (db->is_stopping && atomic_load(db->is_stopping)) return OE_CLOSED;
        if (clock_mono_ms() > deadline_ms)
            return connect_fail(error, OE_AGAIN, "Cannot connect to PostgreSQL at %s:%d: no answer in %d s",
                                target->host, target->port, LOGIN_MS / 1000);

        if (!connect_wait(db->pq.socket(db->conn), step == PQ_POLLING_WRITING, WAIT_SLICE_MS))
            step = db->pq.connectPoll(db->conn);
    }

    db->pq.setErrorVerbosity(db->conn, PQ_ERRORS_DEFAULT);
    return db->pq.setnonblocking(db->conn, true) ? postgres_fail(db, NULL, error) : 0;
}

/* ---- the session's settings ---- */

/* These override the role's settings, and PGDATESTYLE and PGTZ, which libpq sends in any case. */
static void add_settings(struct strbuf *sql, const struct postgres *db, const char *scope) {
    static const char *const settings[] = {"DateStyle = 'ISO, MDY'", "TimeZone = 'UTC'",
                                           "extra_float_digits = 3", "bytea_output = 'hex'",
                                           "standard_conforming_strings = on"};

    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        strbuf_addf(sql, "; SET %s %s", scope, settings[i]);
    if (db->checks_client) strbuf_addf(sql, "; SET %s client_connection_check_interval = 2000", scope);
}

void postgres_add_local_settings(struct strbuf *sql, const struct postgres *db) {
    add_settings(sql, db, "LOCAL");
}

static int set_up_session(struct postgres *db, bool is_pooled, struct connect_error *error) {
    db->timeout_ms = LOGIN_MS;

    /* A server before version 14, or on Windows, refuses this setting, and works without it. */
    int rc = 0;
    db->checks_client = false;
    if (db->pq.serverVersion(db->conn) >= 140000) {
        rc = postgres_run(db, "SELECT set_config('client_connection_check_interval', '2000', true)", error);
        db->checks_client = !rc;
        if (rc == OE_MALFORMED || rc == OE_INVALID) rc = 0;
    }

    if (!rc && !is_pooled) {
        struct strbuf sql;
        strbuf_init(&sql, OPTIONS_MAX);
        add_settings(&sql, db, "SESSION");
        rc = strbuf_ok(&sql) ? postgres_run(db, sql.s + strlen("; "), error) : connect_fail_size(error);
        strbuf_free(&sql);
    }

    db->timeout_ms = 0;
    return rc == OE_MALFORMED ? OE_INVALID : rc;
}

/* ---- all attempts ---- */

static int try_addresses(struct postgres *db, struct login *login, const struct postgres_target *target,
                         const struct connect_addresses *addresses, struct connect_error *error) {
    int rc = connect_fail(error, OE_AGAIN, "%s has no address", target->host);

    for (int i = 0; i < addresses->n && rc == OE_AGAIN; i++) {
        postgres_close(db);
        add_option(login, "hostaddr", addresses->at[i]);
        if (!strbuf_ok(&login->options))
            return connect_fail(error, OE_INVALID, "The settings of the connection are too long");

        rc = try_address(db, login->options.s, target, error);
        if (!rc) rc = set_up_session(db, target->is_pooled, error);
    }
    return rc;
}

int postgres_connect(struct postgres *db, const struct postgres_target *target,
                     const struct connect_guards *guards, const atomic_bool *is_stopping,
                     struct connect_error *error) {
    struct connect_addresses addresses;
    struct login login = {0};
    *db = (struct postgres){.is_stopping = is_stopping};

    /* For an empty user libpq would take the process's, and a host like these is a Unix socket or a list. */
    if (!target->user || !*target->user || !target->database || !*target->database)
        return connect_fail(error, OE_INVALID, "A connection to PostgreSQL needs a user and a database");
    if (!target->host || !*target->host || strpbrk(target->host, "/@,"))
        return connect_fail(error, OE_INVALID, "The host of PostgreSQL must be one name or IP address");

    strbuf_init(&login.options, OPTIONS_MAX);
    int rc = connect_guard_host(guards, target->host, target->port, &addresses, error);
    if (!rc) rc = libpq_load(&db->pq, error);
    if (!rc) rc = override_environment(&login, &db->pq, error);
    if (!rc) rc = add_tls(&login, target, guards, error);
    if (!rc) add_target(&login, target);
    if (!rc) rc = try_addresses(db, &login, target, &addresses, error);

    if (rc) postgres_close(db);
    for (int i = 0; i < login.files_n; i++) file_unref(login.files[i]);
    if (login.options.s) explicit_bzero(login.options.s, login.options.len);
    strbuf_free(&login.options);
    return rc;
}
