/* The functions that tell a client about its session and its server. */
#include <strings.h>

#include "services/sql/catalog/internal.h"
#include "services/sql/functions/text/text.h"

const char *catalog_setting(const struct sql_context *context, struct kstr name) {
    for (int i = 0; i < context->settings_n; i++) {
        const struct sql_setting *setting = &context->settings[i];
        if (strlen(setting->name) == (size_t)name.len &&
            !strncasecmp(setting->name, name.s, (size_t)name.len))
            return setting->value;
    }
    return NULL;
}

static int give_setting(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct kstr name = arguments[0].text;
    *result = text_value(catalog_setting(call->context, name));

    bool may_be_missing = call->arguments_n > 1 && arguments[1].boolean;
    if (!result->is_null || may_be_missing) return 0;
    return sql_fail(call->error, "42704", "unrecognized configuration parameter \"%.*s\"", name.len, name.s);
}

/* Drivers read the number after the first word. */
static int give_version(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    const char *version = catalog_setting(call->context, KSTR("server_version"));
    struct strbuf text = sql_string_begin(call);
    strbuf_addf(&text, "PostgreSQL %s (ottla %s), 64-bit", version ? version : "15", OTTLA_VERSION);
    return sql_string_end(call, &text, 0, result);
}

static int give_user(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = text_value(call->context->user);
    return 0;
}

static int give_database(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    *result = text_value(call->context->database);
    return 0;
}

static int give_process_id(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    result->integer = call->context->process_id;
    return 0;
}

/* ---- the search path ---- */

static int give_schema(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    const char *name;
    if (sql_catalog_current_schema(call->context->catalog, &name, call->error)) return OE_INVALID;
    *result = text_value(name);
    return 0;
}

static int give_schemas(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_catalog *catalog = call->context->catalog;
    bool with_implicit = arguments[0].boolean;

    struct sql_items schemas = {0};
    for (int i = !catalog->names_pg_catalog && !with_implicit; i < catalog->path.n; i++) {
        bool exists;
        if (sql_catalog_has_schema(catalog, catalog->path.at[i], &exists, call->error)) return OE_INVALID;
        if (exists && sql_items_add(call, &schemas, text_value(catalog->path.at[i]))) return OE_INVALID;
    }
    *result = sql_items_value(schemas);
    return 0;
}

/* ---- encodings ---- */

/* By PostgreSQL's numbers. Only UTF8 is in use here. */
static const char *const encodings[] = {
    "SQL_ASCII",     "EUC_JP",  "EUC_CN",  "EUC_KR",  "EUC_TW",     "EUC_JIS_2004", "UTF8",
    "MULE_INTERNAL", "LATIN1",  "LATIN2",  "LATIN3",  "LATIN4",     "LATIN5",       "LATIN6",
    "LATIN7",        "LATIN8",  "LATIN9",  "LATIN10", "WIN1256",    "WIN1258",      "WIN866",
    "WIN874",        "KOI8R",   "WIN1251", "WIN1252", "ISO_8859_5", "ISO_8859_6",   "ISO_8859_7",
    "ISO_8859_8",    "WIN1250", "WIN1253", "WIN1254", "WIN1255",    "WIN1257",      "KOI8U",
    "SJIS",          "BIG5",    "GBK",     "UHC",     "GB18030",    "JOHAB",        "SHIFT_JIS_2004",
};

enum { ENCODINGS = sizeof encodings / sizeof *encodings };

static int name_encoding(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t number = arguments[0].integer;
    *result = text_value(number >= 0 && number < ENCODINGS ? encodings[number] : "");
    return 0;
}

/* Case, dashes and underscores do not count. */
static bool is_encoding(struct kstr text, const char *name) {
    for (int32_t i = 0; i < text.len; i++) {
        if (text.s[i] == '-' || text.s[i] == '_') continue;
        if (*name == '_') name++;
        if (!*name || strncasecmp(name++, &text.s[i], 1) != 0) return false;
    }
    return !*name;
}

static int number_encoding(struct sql_call *call, const struct sql_value *arguments,
                           struct sql_value *result) {
    result->integer = ENCODINGS - 1;
    while (result->integer >= 0 && !is_encoding(arguments[0].text, encodings[result->integer]))
        result->integer--;
    return 0;
}

static int give_client_encoding(struct sql_call *call, const struct sql_value *arguments,
                                struct sql_value *result) {
    *result = text_value(catalog_setting(call->context, KSTR("client_encoding")));
    return 0;
}

static const struct sql_function rows[] = {
    {"current_database", {0}, SQL_NAME, give_database},
    {"current_schema", {0}, SQL_NAME, give_schema},
    {"current_schemas", {SQL_BOOL}, SQL_NAME_ARRAY, give_schemas},
    {"current_setting", {SQL_TEXT}, SQL_TEXT, give_setting},
    {"current_setting", {SQL_TEXT, SQL_BOOL}, SQL_TEXT, give_setting},
    {"current_user", {0}, SQL_NAME, give_user},
    {"getdatabaseencoding", {0}, SQL_NAME, .engine = "'UTF8'"},
    {"getpgusername", {0}, SQL_NAME, give_user},
    {"pg_backend_pid", {0}, SQL_INT4, give_process_id},
    {"pg_char_to_encoding", {SQL_NAME}, SQL_INT4, number_encoding},
    {"pg_client_encoding", {0}, SQL_NAME, give_client_encoding},
    {"pg_encoding_to_char", {SQL_INT4}, SQL_NAME, name_encoding},
    {"pg_is_in_recovery", {0}, SQL_BOOL, .engine = "false"},
    {"pg_my_temp_schema", {0}, SQL_OID, .engine = "0"},
    {"session_user", {0}, SQL_NAME, give_user},
    {"version", {0}, SQL_TEXT, give_version},
};

const struct sql_function_list catalog_session_functions = SQL_FUNCTION_LIST(rows);
