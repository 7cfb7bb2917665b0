/* SET, RESET, SHOW and DISCARD. */
#include "services/sql/functions/text/text.h"
#include "services/sql/session/prepared.h"
#include "services/sql/session/statements.h"
#include "services/sql/session/tree.h"

/* ---- the value of a SET ---- */

/* That of SET TIME ZONE INTERVAL '+02:00' HOUR TO MINUTE. */
static int add_interval(struct sql_portal *portal, const struct jvalue *cast, struct strbuf *out,
                        struct sql_error *error) {
    const char *text = node_text(jvalue_get(jvalue_get(jvalue_get(cast, "arg"), "A_Const"), "sval"), "sval");
    struct sql_context context = sql_session_context(portal->session);
    struct sql_type type;
    struct sql_value value;
    if (sql_resolve_type(jvalue_get(cast, "typeName"), &type, error) ||
        sql_value_read(type, SQL_FORMAT_TEXT, kstr_of(text ? text : ""), &context, &portal->arena, &value,
                       error))
        return OE_INVALID;

    strbuf_adds(out, "INTERVAL '");
    sql_value_write(type.oid, SQL_FORMAT_TEXT, &value, &context, out);
    strbuf_adds(out, "'");
    return 0;
}

static int add_argument(struct sql_portal *portal, const struct jvalue *node, bool is_name,
                        struct strbuf *out, struct sql_error *error) {
    if (jvalue_get(node, "TypeCast")) return add_interval(portal, jvalue_get(node, "TypeCast"), out, error);

    const struct jvalue *constant = jvalue_get(node, "A_Const");
    if (!constant) return sql_fail(error, "42601", "SET takes only constants");

    const char *text = node_text(jvalue_get(constant, "sval"), "sval");
    if (jvalue_get(constant, "ival"))
        strbuf_add_int(out, tree_integer(jvalue_get(constant, "ival"), "ival"));
    else if (jvalue_get(constant, "fval"))
        strbuf_adds(out, node_text(jvalue_get(constant, "fval"), "fval"));
    else if (is_name)
        sql_add_identifier(out, kstr_of(text ? text : ""));
    else if (text)
        strbuf_adds(out, text);
    return 0;
}

static int set_to_arguments(struct sql_portal *portal, const char *name, bool is_local,
                            struct sql_error *error) {
    const struct jvalue *arguments = jvalue_get(portal->statement.node, "args");
    const struct sql_setting_rule *rule = sql_setting_rule_find(name);
    unsigned flags = rule ? rule->flags : 0;
    if (jvalue_count(arguments) > 1 && !(flags & SQL_SETTING_LIST))
        return sql_fail(error, "22023", "SET %s takes only one argument", name);

    struct strbuf text;
    strbuf_init(&text, SQL_SETTINGS_MAX);
    int rc = 0;
    for (uint32_t i = 0; i < jvalue_count(arguments) && !rc; i++) {
        if (i) strbuf_adds(&text, ", ");
        rc = add_argument(portal, jvalue_item(arguments, i), flags & SQL_SETTING_NAMES, &text, error);
    }

    if (!rc && !strbuf_ok(&text))
        rc =
            sql_fail(error, "54000", "the settings of a session can have at most %d bytes", SQL_SETTINGS_MAX);
    if (!rc) rc = sql_transaction_set(portal->session, name, strbuf_str(&text), is_local, error);
    strbuf_free(&text);
    return rc;
}

/* ---- SET and RESET ---- */

static void reset_all(struct sql_session *session, unsigned spared_flags) {
    for (int i = 0; i < session->settings->n; i++) {
        const struct sql_setting_rule *rule = sql_setting_rule_find(session->settings->rows[i].name);
        if (rule && rule->flags & spared_flags) continue;

        const char *name = session->settings->rows[i].name,
                   *initial = sql_settings_get(session->initial, name);
        sql_settings_put(&session->transaction.lasting, name, initial);
        sql_settings_put(&session->settings, session->settings->rows[i].name, initial);
    }
}

static int set_transaction(struct sql_portal *portal, const char *what, bool is_local,
                           struct sql_error *error) {
    struct sql_session *session = portal->session;
    const struct jvalue *modes = jvalue_get(portal->statement.node, "args");
    if (!strcmp(what, "SESSION CHARACTERISTICS"))
        return sql_transaction_set_modes(session, modes, "default_", is_local, error);
    if (strcmp(what, "TRANSACTION")) return sql_fail(error, "0A000", "SET %s is not supported", what);

    if (!sql_transaction_is_block(session))
        sql_session_warn(session, "25P01", "SET TRANSACTION can only be used in transaction blocks");
    return sql_transaction_set_modes(session, modes, "", true, error);
}

static int run_set(struct sql_portal *portal, struct sql_error *error) {
    struct sql_session *session = portal->session;
    const struct jvalue *node = portal->statement.node;
    const char *kind = node_text(node, "kind"), *name = node_text(node, "name");
    bool is_local = node_flag(node, "is_local");

    if (!strncmp(kind, "VAR_RESET", 9)) portal->tag = "RESET";
    if (!name) {
        reset_all(session, SQL_SETTING_TRANSACTION | SQL_SETTING_IDENTITY);
        return 0;
    }
    if (!strcmp(kind, "VAR_SET_MULTI")) return set_transaction(portal, name, is_local, error);

    if (is_local && !sql_transaction_is_block(session))
        sql_session_warn(session, "25P01", "SET LOCAL can only be used in transaction blocks");
    if (!strcmp(kind, "VAR_SET_VALUE")) return set_to_arguments(portal, name, is_local, error);

    const char *text = strcmp(kind, "VAR_SET_CURRENT") ? NULL : sql_settings_get(session->settings, name);
    return sql_transaction_set(session, name, text, is_local, error);
}

/* ---- SHOW ---- */

static bool shows_all(const struct sql_portal *portal) {
    return node_text_is(portal->statement.node, "name", "all");
}

/* NULL after an error. */
static const struct sql_setting *find_shown(const struct sql_portal *portal, struct sql_error *error) {
    const char *name = node_text(portal->statement.node, "name");
    const struct sql_setting *setting = sql_settings_find(portal->session->settings, name);
    if (setting) return setting;

    sql_fail(error, "42704", "unrecognized configuration parameter \"%s\"", name);
    if (!strcmp(name, "tables") || !strcmp(name, "topics"))
        sql_add_hint(error, "For the topics, use \\d in a shell, or "
                            "SELECT tablename FROM pg_tables WHERE schemaname = 'public'.");
    return NULL;
}

static int analyze_show(struct sql_portal *portal, struct sql_error *error) {
    static const char *const all_columns[] = {"name", "setting", "description"};
    if (shows_all(portal)) return sql_portal_set_text_columns(portal, all_columns, 3, error);

    const struct sql_setting *setting = find_shown(portal, error);
    return setting ? sql_portal_set_text_columns(portal, &setting->name, 1, error) : OE_INVALID;
}

static int run_show(struct sql_portal *portal, struct sql_error *error) {
    if (!shows_all(portal)) {
        const struct sql_setting *setting = find_shown(portal, error);
        if (!setting) return OE_INVALID;
        return sql_portal_add_row(portal, &(struct sql_value){.text = kstr_of(setting->value)}, error);
    }

    int n;
    const struct sql_setting_rule *rules = sql_setting_rules(&n);
    for (int i = 0; i < n; i++) {
        const struct sql_setting *setting = &portal->session->settings->rows[i];
        struct sql_value row[] = {{.text = kstr_of(setting->name)},
                                  {.text = kstr_of(setting->value)},
                                  {.text = kstr_of(setting->description)}};
        if (!(rules[i].flags & SQL_SETTING_IDENTITY) && sql_portal_add_row(portal, row, error))
            return OE_INVALID;
    }
    return 0;
}

/* ---- DISCARD ---- */

/* A session has no plans, sequences or temporary tables to discard. */
static int run_discard(struct sql_portal *portal, struct sql_error *error) {
    struct sql_session *session = portal->session;
    const char *what = node_text(portal->statement.node, "target") + strlen("DISCARD_");
    const char *tag = arena_printf(&portal->arena, "DISCARD %s", what);
    if (!tag) return sql_fail_memory(error);

    portal->tag = tag;
    if (strcmp(what, "ALL")) return 0;
    if (sql_transaction_is_block(session))
        return sql_fail(error, "25001", "DISCARD ALL cannot run inside a transaction block");

    sql_portals_close_since(session, 0);
    sql_prepared_drop_all(session);
    reset_all(session, SQL_SETTING_TRANSACTION);
    return 0;
}

const struct sql_statement_kind sql_set_kind = {"SET", .run = run_set};
const struct sql_statement_kind sql_show_kind = {"SHOW", analyze_show, .run = run_show};
const struct sql_statement_kind sql_discard_kind = {"DISCARD", .run = run_discard};
