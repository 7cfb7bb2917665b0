/* The messages are those of Iceberg's rest-catalog-open-api.yaml. Of the catalog's configuration only the
 * prefix is used: another address in it would get the connector's login. */
#include "services/connect/connectors/iceberg/catalog/rest.h"

#include <inttypes.h>

#include "base/container_of.h"
#include "base/io/clock.h"
#include "base/mem.h"
#include "kafka/config/text.h"
#include "services/connect/connectors/iceberg/catalog/rest_client.h"

enum { CONFIG_MEMORY = 4 << 20 };

struct rest_catalog {
    struct iceberg_catalog catalog;
    const struct iceberg_settings *settings;
    struct iceberg_client *client;
    char *namespaces_path; /* NULL until the catalog has sent its configuration */
    struct arena arena;    /* for the texts of one call */
};

/* ---- paths ---- */

static const char *encode(struct rest_catalog *rest, const char *text, const char *kept) {
    struct strbuf encoded;
    strbuf_init(&encoded, SIZE_MAX);
    url_add_encoded(&encoded, text, strlen(text), kept);
    if (!strbuf_ok(&encoded)) abort();

    const char *copy = text_copy(&rest->arena, strbuf_str(&encoded));
    strbuf_free(&encoded);
    return copy;
}

/* SeaweedFS 4.18 ignores the warehouse and announces no prefix, but expects the table bucket as one. So the
 * connector's bucket becomes *prefix if the catalog lists namespaces there. */
static int try_bucket_as_prefix(struct rest_catalog *rest, const char **prefix, struct connect_error *error) {
    const struct s3_settings *s3 = &rest->settings->objects.s3;
    const char *warehouse = iceberg_client_setting(rest->settings->config, "warehouse");
    if (!s3->bucket || !s3->endpoint) return 0;
    if (warehouse) {
        const char *path =
            connect_name_after(connect_name_after(warehouse, "s3://") ?: warehouse, s3->bucket);
        if (!path || path[strspn(path, "/")]) return 0;
    }

    struct iceberg_request request = {
        text_format(&rest->arena, "/v1/%s/namespaces", encode(rest, s3->bucket, "")),
        .purpose = text_format(&rest->arena, "list the namespaces of the table bucket %s", s3->bucket)};
    struct http_response response;
    int err = iceberg_client_send(rest->client, &request, &response, error);
    int status = response.status;
    http_response_free(&response);
    if (!err) *prefix = s3->bucket;

    /* An outage must not decide where the tables go. But SeaweedFS answers 500 for an ordinary bucket. */
    bool is_conclusive = status && (err != OE_AGAIN || status == 404 || (status == 500 && !warehouse));
    return is_conclusive ? 0 : err;
}

static int take_prefix(struct rest_catalog *rest, const struct strbuf *body, struct connect_error *error) {
    struct arena arena;
    arena_init(&arena, CONFIG_MEMORY);
    const struct jvalue *json =
        jvalue_load(strbuf_str(body), body->len, (struct jvalue_rules){0}, &arena, NULL);
    const struct jvalue *overrides = jvalue_get(json, "overrides"), *defaults = jvalue_get(json, "defaults");

    const char *prefix = jvalue_text(jvalue_get(overrides, "prefix"));
    if (!prefix) prefix = iceberg_client_setting(rest->settings->config, "prefix");
    if (!prefix) prefix = jvalue_text(jvalue_get(defaults, "prefix")) ?: "";

    int err = 0;
    if (!overrides && !defaults)
        err = connect_fail(
            error, OE_INVALID,
            "The response to /v1/config is not that of a REST catalog. Check iceberg.catalog.uri.");
    if (!err && !*prefix) err = try_bucket_as_prefix(rest, &prefix, error);
    if (!err)
        rest->namespaces_path =
            xasprintf("/v1/%s%snamespaces", encode(rest, prefix, "/%:"), *prefix ? "/" : "");
    arena_free(&arena);
    return err;
}

/* Frees the texts of the call before, and asks for the catalog's configuration if it is not known yet. */
static int begin_call(struct rest_catalog *rest, struct connect_error *error) {
    arena_reset(&rest->arena);
    if (rest->namespaces_path) return 0;

    const char *warehouse = iceberg_client_setting(rest->settings->config, "warehouse");
    struct iceberg_request request = {"/v1/config", .purpose = "read the catalog's configuration"};
    if (warehouse) request.query = text_format(&rest->arena, "warehouse=%s", encode(rest, warehouse, ""));

    struct http_response response;
    int err = iceberg_client_send(rest->client, &request, &response, error);
    if (!err) err = take_prefix(rest, &response.body, error);
    http_response_free(&response);
    return err == OE_NOTFOUND || err == OE_EXISTS ? OE_INVALID : err;
}

static struct iceberg_request table_request(struct rest_catalog *rest, const char *verb, const char *table) {
    const char *namespace = rest->settings->namespace;
    return (struct iceberg_request){
        text_format(&rest->arena, "%s/%s/tables/%s", rest->namespaces_path, namespace,
                    encode(rest, table, "")),
        .purpose = text_format(&rest->arena, "%s the table %s.%s", verb, namespace, table)};
}

/* out: for the metadata in the response; NULL: it is not read. */
static int ask(struct rest_catalog *rest, struct iceberg_request request, struct iceberg_metadata **out,
               struct connect_error *error) {
    struct http_response response;
    int err = iceberg_client_send(rest->client, &request, &response, error);
    if (!err && out) err = iceberg_metadata_parse(&response.body, NULL, out, error);
    http_response_free(&response);
    return err;
}

/* ---- loading and creating ---- */

static int load_table(struct iceberg_catalog *catalog, const char *table, struct iceberg_metadata **out,
                      struct connect_error *error) {
    struct rest_catalog *rest = container_of(catalog, struct rest_catalog, catalog);
    int err = begin_call(rest, error);
    if (!err) err = ask(rest, table_request(rest, "load", table), out, error);
    return err == OE_EXISTS ? OE_AGAIN : err;
}

static int ensure_namespace(struct rest_catalog *rest, struct connect_error *error) {
    const char *namespace = rest->settings->namespace;
    const char *path = text_format(&rest->arena, "%s/%s", rest->namespaces_path, namespace);
    const char *purpose = text_format(&rest->arena, "create the namespace %s", namespace);

    /* A login may have the right to create tables, and none on their namespace. */
    int err = ask(rest, (struct iceberg_request){path, .purpose = purpose}, NULL, error);
    if (err != OE_NOTFOUND) return err == OE_INVALID ? 0 : err;

    struct json json;
    json_init(&json);
    json_open(&json, '{');
    json_open_member(&json, "namespace", '[');
    json_text(&json, NULL, namespace);
    json_close(&json, ']');
    json_raw(&json, "properties", "{}");
    json_close(&json, '}');

    err = ask(rest, (struct iceberg_request){rest->namespaces_path, NULL, &json.out, purpose}, NULL, error);
    strbuf_free(&json.out);
    return err == OE_EXISTS ? 0 : err;
}

/* location NULL: the catalog chooses it. */
static int post_table(struct rest_catalog *rest, const char *table, const struct iceberg_new_table *draft,
                      const char *location, struct connect_error *error) {
    struct json json;
    json_init(&json);
    json_open(&json, '{');
    json_text(&json, "name", table);
    if (location) json_text(&json, "location", location);
    json_raw(&json, "schema", draft->schema);
    json_raw(&json, "partition-spec", draft->spec);
    json_bool(&json, "stage-create", false);

    json_open_member(&json, "properties", '{');
    json_text(&json, "format-version", "2");
    for (int i = 0; i < draft->properties_n; i++) {
        const struct connect_setting *property = &draft->properties[i];
        if (strcmp(property->name, "format-version") != 0) json_text(&json, property->name, property->value);
    }
    json_close(&json, '}');
    json_close(&json, '}');

    struct iceberg_request request = table_request(rest, "create", table);
    request.path =
        text_format(&rest->arena, "%s/%s/tables", rest->namespaces_path, rest->settings->namespace);
    request.body = &json.out;
    int err = ask(rest, request, NULL, error);
    strbuf_free(&json.out);
    return err;
}

/* A location is never used twice. A catalog may keep that of a dropped table reserved, or purge it later with
 * whatever has been written there since. */
static int post_at_new_location(struct rest_catalog *rest, const char *table,
                                const struct iceberg_new_table *draft, struct connect_error *error) {
    const char *location = text_format(&rest->arena, "%s-%016" PRIx64, draft->location, clock_entropy());
    int err = post_table(rest, table, draft, location, error);
    if (err != OE_INVALID && err != OE_EXISTS) return err;

    /* Some catalogs need a location, and others refuse any but their own. A 409 can be about either the name
     * or the location, which may lie within another table's. */
    struct connect_error cause;
    int second = post_table(rest, table, draft, NULL, &cause);
    if (err == OE_EXISTS && second == OE_INVALID) return err;
    if (second) *error = cause;
    return second;
}

static int create_table(struct iceberg_catalog *catalog, const char *table,
                        const struct iceberg_new_table *draft, struct connect_error *error) {
    struct rest_catalog *rest = container_of(catalog, struct rest_catalog, catalog);
    int err = begin_call(rest, error);
    if (!err) err = ensure_namespace(rest, error);
    if (!err) err = post_at_new_location(rest, table, draft, error);
    return err == OE_NOTFOUND ? OE_INVALID : err;
}

/* ---- committing ---- */

static void open_requirement(struct json *json, const char *type) {
    json_open(json, '{');
    json_text(json, "type", type);
}

/* id NULL: there must be no such branch or tag. */
static void require_ref(struct json *json, struct kstr name, const int64_t *id) {
    open_requirement(json, "assert-ref-snapshot-id");
    json_str(json, "ref", name);
    if (id)
        json_int(json, "snapshot-id", *id);
    else
        json_nil(json, "snapshot-id");
    json_close(json, '}');
}

static void write_requirements(struct json *json, const struct iceberg_metadata *base,
                               const struct iceberg_update *update) {
    open_requirement(json, "assert-table-uuid");
    json_text(json, "uuid", base->uuid);
    json_close(json, '}');

    require_ref(json, KSTR("main"), base->current ? &base->current->id : NULL);

    open_requirement(json, "assert-current-schema-id");
    json_int(json, "current-schema-id", base->schema_id);
    json_close(json, '}');

    /* A column that was added and dropped meanwhile brings the old schema back, but has used up its id. */
    if (update->schema) {
        open_requirement(json, "assert-last-assigned-field-id");
        json_int(json, "last-assigned-field-id", base->last_column_id);
        json_close(json, '}');
    }

    /* No branch or tag may have moved to a snapshot that expires. */
    const struct jvalue *refs = update->expired_n ? jvalue_get(base->json, "refs") : NULL;
    const struct jmember *ref;
    for (size_t i = 0; (ref = jvalue_member_at(refs, i)); i++) {
        struct kstr name = jvalue_kstr(&ref->name);
        int64_t id;
        if (!kstr_is(name, "main") &&
            jvalue_integer(jvalue_get(&ref->value, "snapshot-id"), INT64_MIN, INT64_MAX, &id))
            require_ref(json, name, &id);
    }
}

static void open_update(struct json *json, const char *action) {
    json_open(json, '{');
    json_text(json, "action", action);
}

static void write_snapshot(struct json *json, const struct iceberg_metadata *base,
                           const struct iceberg_update *update) {
    static const char *const retention[] = {"min-snapshots-to-keep", "max-snapshot-age-ms", "max-ref-age-ms"};
    const struct jvalue *branch = jvalue_get(jvalue_get(base->json, "refs"), "main");

    open_update(json, "add-snapshot");
    json_raw(json, "snapshot", update->snapshot);
    json_close(json, '}');

    /* This replaces the whole branch, with the retention that another engine has given it. */
    open_update(json, "set-snapshot-ref");
    json_text(json, "ref-name", "main");
    json_text(json, "type", "branch");
    json_int(json, "snapshot-id", update->snapshot_id);
    for (size_t i = 0; i < sizeof retention / sizeof *retention; i++) {
        const struct jvalue *value = jvalue_get(branch, retention[i]);
        if (!jvalue_is_absent(value)) json_value(json, retention[i], value);
    }
    json_close(json, '}');
}

static void write_updates(struct json *json, const struct iceberg_metadata *base,
                          const struct iceberg_update *update) {
    if (update->schema) {
        open_update(json, "add-schema");
        json_raw(json, "schema", update->schema);
        json_int(json, "last-column-id", update->last_column_id);
        json_close(json, '}');

        open_update(json, "set-current-schema");
        json_int(json, "schema-id", -1); /* the one just added */
        json_close(json, '}');
    }

    if (update->spec) {
        open_update(json, "add-spec");
        json_raw(json, "spec", update->spec);
        json_close(json, '}');
    }

    if (update->snapshot) write_snapshot(json, base, update);

    if (update->property.name) {
        open_update(json, "set-properties");
        json_open_member(json, "updates", '{');
        json_text(json, update->property.name, update->property.value);
        json_close(json, '}');
        json_close(json, '}');
    }

    /* Older releases of Iceberg's Java library take only one id in each update. */
    for (int i = 0; i < update->expired_n; i++) {
        open_update(json, "remove-snapshots");
        json_open_member(json, "snapshot-ids", '[');
        json_int(json, NULL, update->expired[i]);
        json_close(json, ']');
        json_close(json, '}');
    }
}

/* No requirement covers a sequence number that a commit to another branch has taken, or a snapshot that
 * another engine has expired first. Catalogs call these bad requests. So a refusal is final only if the table
 * is still as it was. *error has the refusal. */
static int judge_refusal(struct rest_catalog *rest, const char *table, const struct iceberg_metadata *base,
                         struct connect_error *error) {
    struct iceberg_metadata *now = NULL;
    struct connect_error cause;
    int err = load_table(&rest->catalog, table, &now, &cause);
    if (err == OE_AGAIN) *error = cause;
    if (err) return err == OE_NOTFOUND ? OE_EXISTS : err;

    bool has_changed = now->last_sequence != base->last_sequence || now->updated_ms != base->updated_ms ||
                       strcmp(now->url, base->url) != 0;
    iceberg_metadata_free(now);
    return has_changed ? OE_EXISTS : OE_INVALID;
}

static int commit_table(struct iceberg_catalog *catalog, const char *table,
                        const struct iceberg_metadata *base, const struct iceberg_update *update,
                        struct iceberg_metadata **out, struct connect_error *error) {
    struct rest_catalog *rest = container_of(catalog, struct rest_catalog, catalog);
    int err = begin_call(rest, error);
    if (err) return err;

    struct json json;
    json_init(&json);
    json_open(&json, '{');
    json_open_member(&json, "requirements", '[');
    write_requirements(&json, base, update);
    json_close(&json, ']');
    json_open_member(&json, "updates", '[');
    write_updates(&json, base, update);
    json_close(&json, ']');
    json_close(&json, '}');

    struct iceberg_request request = table_request(rest, "commit to", table);
    request.body = &json.out;
    struct http_response response;
    err = iceberg_client_send(rest->client, &request, &response, error);
    if (!err) err = iceberg_metadata_parse(&response.body, NULL, out, error);
    bool is_bad_request = response.status == 400 || response.status == 422;
    http_response_free(&response);
    strbuf_free(&json.out);

    if (err == OE_INVALID) {
        err = judge_refusal(rest, table, base, error);
        return err == OE_INVALID && is_bad_request && update->schema ? OE_MALFORMED : err;
    }
    return err == OE_NOTFOUND ? OE_EXISTS : err;
}

/* ---- opening and closing ---- */

static void close_catalog(struct iceberg_catalog *catalog) {
    struct rest_catalog *rest = container_of(catalog, struct rest_catalog, catalog);
    iceberg_client_close(rest->client);
    arena_free(&rest->arena);
    free(rest->namespaces_path);
    free(rest);
}

void iceberg_rest_catalog_validate(const struct connect_config *config, const struct connect_guards *guards,
                                   struct connect_problems *problems) {
    if (iceberg_client_setting(config, "uri")) {
        iceberg_client_validate(config, guards, problems);
        return;
    }

    /* With a forgotten URI, the tables would silently go to the built-in catalog. */
    static const char *const names[] = {"warehouse", "prefix", "token", "credential", "oauth2-server-uri"};
    const char *stray = NULL;
    if (connect_config_bool(config, "iceberg.catalog.rest.sigv4-enabled")) stray = "rest.sigv4-enabled";
    for (size_t i = 0; !stray && i < sizeof names / sizeof *names; i++)
        if (iceberg_client_setting(config, names[i])) stray = names[i];
    if (stray)
        connect_problem_add(
            problems, "iceberg.catalog.uri",
            "Give the outside catalog's address, or remove iceberg.catalog.%s to use the built-in catalog.",
            stray);
}

int iceberg_rest_catalog_open(struct connect_task *task, const struct iceberg_settings *settings,
                              struct iceberg_catalog **out, struct connect_error *error) {
    struct iceberg_client *client;
    int err = iceberg_client_open(task, settings, &client, error);
    if (err) return err;

    struct rest_catalog *rest = xmalloc(sizeof *rest);
    *rest = (struct rest_catalog){{load_table, create_table, commit_table, close_catalog}, settings, client};
    arena_init(&rest->arena, SIZE_MAX);
    *out = &rest->catalog;
    return 0;
}
