/* ottla schema list|get|register|check|delete. With --json, each prints the answer of the registry's API. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/charset.h"
#include "base/err.h"
#include "base/prefix.h"
#include "base/vec.h"
#include "cli/cli.h"
#include "cli/command.h"
#include "cli/input.h"
#include "cli/manage/registry_api.h"
#include "cli/output.h"
#include "cli/text.h"
#include "data/formats/avro/json.h"
#include "data/subjects/records.h"

enum { PRINTED_MAX = 8 * SCHEMA_TEXT_MAX };

static int refused(struct registry_api *l) { return cli_fail("%s", registry_api_why(l)); }

static int not_found(struct registry_api *l, const struct schema_request *q) {
    return cli_fail("%s", registry_api_explain(l, q));
}

static int number_at(const struct jvalue *object, const char *key) {
    return registry_api_number(jvalue_get(object, key));
}

/* kept: the control characters that stay. */
static void print_line(FILE *to, const char *text, size_t len, const char *kept) {
    struct strbuf b;
    strbuf_init(&b, PRINTED_MAX);
    add_printable(&b, text, len - (len && text[len - 1] == '\n'), kept);
    fprintf(to, "%s\n", strbuf_str(&b));
    strbuf_free(&b);
}

/* Prints the answer if --json asks for that, and says whether it did. */
static bool print_json(const struct cli *c, const struct jvalue *answer) {
    if (!c->json) return false;

    struct strbuf text;
    strbuf_init(&text, SIZE_MAX / 2);
    jvalue_print(answer, JPRINT_AS_WRITTEN, &text);
    puts(strbuf_str(&text));
    strbuf_free(&text);
    return true;
}

/* ---- list and get ---- */

static int list_versions(struct registry_api *l, struct schema_request *q, const struct jvalue *numbers) {
    static const char *const headings[] = {"-version", "-id", "type", "-references", "state"};
    VEC(struct jvalue) all = {0};
    struct table t;
    table_init(&t, headings, 5);
    q->question = ASK_VERSION;
    int status = 0;
    for (size_t i = 0; i < jvalue_count(numbers) && !status; i++) {
        q->number = registry_api_number(&numbers->items[i]);
        const struct jvalue *v = registry_api_ask(l, q);
        if (!v && !registry_api_lacks(l)) status = refused(l);
        if (!v) continue; /* deleted meanwhile */
        enum schema_type type = registry_type(records_text_at(v, "schemaType") ?: "AVRO");
        table_add(&t, "%d", q->number);
        table_add(&t, "%d", number_at(v, "id"));
        table_add(&t, "%s", type == SCHEMA_TYPES ? "other" : schema_type_name(type));
        table_add(&t, "%u", jvalue_count(jvalue_get(v, "references")));
        table_add(&t, "%s", records_flag_at(v, "deleted") ? "deleted" : "active");
        vec_push(&all, *v);
    }

    if (status || print_json(l->c, &(struct jvalue){J_ARRAY, (uint32_t)all.n, .items = all.at}))
        table_free(&t);
    else
        table_print(&t);
    vec_free(&all);
    return status;
}

static int list(struct registry_api *l) {
    struct cli *c = l->c;
    struct schema_request q = {c->args_n ? ASK_VERSIONS : ASK_SUBJECTS, c->args_n ? c->args[0] : NULL,
                               .deleted = cli_has(c, "deleted")};
    const struct jvalue *answer = registry_api_ask(l, &q);
    if (!answer) return not_found(l, &q);
    if (c->args_n) return list_versions(l, &q, answer);
    if (print_json(c, answer)) return 0;

    for (uint32_t i = 0; i < jvalue_count(answer); i++) {
        const struct jvalue *name = &answer->items[i];
        print_line(stdout, records_text(name) ?: "", name->kind == J_STRING ? name->len : 0, "");
    }
    return 0;
}

/* The value of --version, or `standard`. */
static int32_t version_of(struct cli *c, int32_t standard) {
    const char *text = cli_get(c, "version");
    if (text && !strcmp(text, "latest")) return VERSION_LATEST;
    return (int32_t)cli_number(c, "version", 1, INT32_MAX, standard);
}

/* The version with its references inside its text. NULL: refused. */
static const struct jvalue *resolve(struct registry_api *l, const struct jvalue *version) {
    struct schema *parsed = registry_api_parse(l, version);
    if (!parsed) return NULL;

    struct strbuf text;
    strbuf_init(&text, PRINTED_MAX);
    schema_print(parsed, FORM_RESOLVED, &text);
    const char *kept = strbuf_ok(&text) ? arena_strndup(&l->results, text.s, text.len) : NULL;
    strbuf_free(&text);
    schema_release(parsed);

    version = kept ? jvalue_with(version, "schema", jvalue_string(kept), &l->results) : NULL;
    if (!version) registry_refuse_memory(&l->answer);
    return version;
}

static int get(struct registry_api *l) {
    struct cli *c = l->c;
    int32_t id = (int32_t)cli_number(c, "id", 1, INT32_MAX, 0), number = version_of(c, VERSION_LATEST);
    if (c->failed) return c->failed;
    if (id ? cli_has(c, "version") : !c->args_n)
        return cli_wrong_usage("specify either a subject (optionally with --version) or --id");
    struct schema_request q = {id ? ASK_ID : ASK_VERSION, c->args_n ? c->args[0] : NULL, id ?: number,
                               .deleted = cli_has(c, "deleted")};
    const struct jvalue *version = registry_api_ask(l, &q);
    /* as in the options that name a schema; but a subject's name may have that form, too */
    if (l->answer.code == REGISTRY_NO_SUBJECT && !id && !cli_has(c, "version") && strchr(q.subject, '@')) {
        registry_api_place(l, q.subject, &q);
        version = registry_api_ask(l, &q);
    }
    if (!version) return not_found(l, &q);
    if (cli_has(c, "resolved") && !(version = resolve(l, version))) return refused(l);
    if (print_json(c, version)) return 0;

    const char *text = records_text_at(version, "schema") ?: "";
    size_t len = strlen(text);
    if (isatty(STDOUT_FILENO))
        print_line(stdout, text, len, "\n\t");
    else
        printf("%s%s", text, len && text[len - 1] == '\n' ? "" : "\n");
    return 0;
}

/* ---- register and check ---- */

static bool has_any(const struct jvalue *object, const char *const *names) {
    while (*names && !jvalue_get(object, *names)) names++;
    return *names != NULL;
}

/* Whether it has something that only JSON Schema has. Avro would ignore such a keyword, and check nothing. */
static bool is_json_schema(const struct jvalue *json) {
    static const char *const avro[] = {"fields", "symbols", "logicalType", NULL};
    static const char *const keywords[] = {"$schema",     "$id",       "$ref",      "$defs",    "definitions",
                                           "properties",  "required",  "enum",      "const",    "pattern",
                                           "format",      "minLength", "maxLength", "minItems", "maxItems",
                                           "uniqueItems", "oneOf",     "anyOf",     "allOf",    NULL};
    const char *word = records_text_at(json, "type") ?: "";
    if (jvalue_is_bool(json) || jvalue_get(json, "$schema")) return true;
    if (!jvalue_is(json, J_OBJECT) || has_any(json, avro)) return false;
    if (!strcmp(word, "array") && is_json_schema(jvalue_get(json, "items"))) return true;
    return !*word || !strcmp(word, "object") || !strcmp(word, "number") || !strcmp(word, "integer") ||
           has_any(json, keywords);
}

/* Without --type: by the file's name, else by its text. What could be Avro is taken for that. Broken JSON
 * shows no type, and is refused here: with a wrong guess, the registry would blame the type. */
static int choose_type(struct registry_api *l, const char *path, const char *text, enum schema_type *type) {
    const char *given = cli_get(l->c, "type");
    if (given) {
        *type = !strcmp(given, "avro") ? SCHEMA_AVRO : !strcmp(given, "json") ? SCHEMA_JSON : SCHEMA_PROTOBUF;
        return 0;
    }

    *type = str_ends_with(path, ".proto") ? SCHEMA_PROTOBUF : SCHEMA_AVRO;
    if (*type == SCHEMA_PROTOBUF || str_ends_with(path, ".avsc")) return 0;

    /* Avro's reader, because it passes over comments. */
    struct jvalue json;
    struct schema_problem why;
    int err = avro_json_parse_schema(text, strlen(text), &l->results, &json, &why);
    if (!err && is_json_schema(&json)) *type = SCHEMA_JSON;
    if (!err) return 0;

    if (!str_ends_with(path, ".json") && !strchr("{[\"", text[strspn(text, " \t\r\n")]))
        *type = SCHEMA_PROTOBUF;
    else if (err == OE_MALFORMED)
        return cli_fail("%s: %s", path, why.text);
    return 0;
}

/* Adds each --reference NAME=SUBJECT[@VERSION]. */
static int read_references(struct registry_api *l, struct registry_schema *draft) {
    size_t count = 0;
    for (int at = 0; cli_next(l->c, "reference", &at);) count++;
    struct registry_reference *references = arena_calloc(&l->results, count, sizeof *references);
    if (!references) return cli_fail("out of memory");
    draft->references = references;

    const char *text;
    for (int at = 0; (text = cli_next(l->c, "reference", &at));) {
        const char *equal = strchr(text, '=');
        struct schema_request q = {ASK_VERSION};
        if (!equal || equal == text || !equal[1])
            return cli_wrong_usage("--reference %s: expected NAME=SUBJECT[@VERSION]", text);
        registry_api_place(l, equal + 1, &q);
        const struct jvalue *version = registry_api_ask(l, &q);
        if (!version) return cli_fail("--reference %s: %s", text, registry_api_explain(l, &q));

        const char *name = arena_strndup(&l->results, text, (size_t)(equal - text));
        if (!name) return cli_fail("out of memory");
        if (!charset_is_utf8(name, strlen(name)))
            return cli_wrong_usage("--reference: the name is not UTF-8");
        references[draft->reference_count++] =
            (struct registry_reference){name, q.subject, number_at(version, "version")};
    }
    return 0;
}

/* The draft borrows from the API client. */
static int read_draft(struct registry_api *l, struct registry_schema *draft) {
    const char *subject = l->c->args[0], *path = l->c->args_n > 1 ? l->c->args[1] : "-";
    const char *name = strcmp(path, "-") != 0 ? path : "standard input";
    uint8_t *bytes;
    size_t len;
    /* A subject may be named like its file, but then the schema is in a pipe, or follows. */
    bool lacks_subject = strchr(subject, '.') && !access(subject, R_OK) &&
                         (name == path ? access(path, F_OK) != 0 : isatty(STDIN_FILENO));
    if (lacks_subject)
        return cli_wrong_usage("%s is a file; put the subject first, as in orders-value %s", subject,
                               subject);
    if (input_read_text(path, SCHEMA_TEXT_MAX, &bytes, &len))
        return errno == EFBIG
                   ? cli_fail("%s exceeds the size limit for a schema, %d MiB", name, SCHEMA_TEXT_MAX >> 20)
                   : cli_fail("%s cannot be read: %s", name, strerror(errno));

    const char *text = arena_strndup(&l->results, (const char *)bytes, len);
    free(bytes);
    if (!text) return cli_fail("out of memory");
    if (!len) return cli_fail("%s is empty", name);
    if (!charset_is_utf8(text, len)) return cli_fail("%s is not UTF-8 text; save it as UTF-8", name);

    enum schema_type type;
    if (choose_type(l, name, text, &type)) return CLI_FAILED;
    *draft = (struct registry_schema){schema_type_name(type), text, len};
    return read_references(l, draft);
}

/* The text between two marks in one of Confluent's messages; s NULL: the first is not there. */
static struct kstr between(const char *message, const char *before, const char *after) {
    const char *begin = strstr(message, before);
    if (!begin) return (struct kstr){0};
    begin += strlen(before);
    const char *end = strstr(begin, after) ?: strrchr(begin, '\'') ?: begin + strlen(begin);
    return (struct kstr){begin, (int32_t)(end - begin)};
}

/* Prints why a check has failed: a line for the whole, and one for each conflict. */
static int tell_conflicts(const char *subject, const struct jvalue *reasons) {
    struct strbuf head, lines;
    strbuf_init(&head, PRINTED_MAX);
    strbuf_init(&lines, PRINTED_MAX);
    strbuf_addf(&head, "ottla: the schema cannot be registered under '%s'", subject);
    for (size_t i = 0; i < jvalue_count(reasons); i++) {
        const char *message = records_text(jvalue_item(reasons, i)) ?: "";
        struct kstr rule = between(message, "{errorType:'", "'"),
                    what = between(message, "description:'", "', additionalInfo:");
        if (rule.s && what.s) {
            strbuf_adds(&lines, "\n  ");
            add_printable(&lines, what.s, (size_t)what.len, "");
            strbuf_addf(&lines, " (%.*s)", rule.len, rule.s);
        } else if (!strncmp(message, "{oldSchema:", strlen("{oldSchema:"))) {
            continue;
        } else if ((what = between(message, "{oldSchemaVersion: ", "}")).s) {
            strbuf_addf(&head, ": it is not compatible with version %.*s", what.len, what.s);
        } else if ((what = between(message, "compatibility: '", "'")).s) {
            strbuf_addf(&head, " (%.*s)", what.len, what.s);
        } else {
            strbuf_addf(&lines, "\n  %s", message);
        }
    }
    strbuf_adds(&head, strbuf_str(&lines));
    print_line(stderr, strbuf_str(&head), head.len, "\n");
    strbuf_free(&head);
    strbuf_free(&lines);
    return CLI_FAILED;
}

/* The subject's name may be mistyped. */
static void tell_compatible(struct registry_api *l, const char *subject) {
    registry_api_ask(l, &(struct schema_request){ASK_VERSIONS, subject});
    if (l->answer.code == REGISTRY_NO_SUBJECT) {
        struct suggestion nearest = registry_api_nearest(l, subject);
        cli_fail("'%s' has no version to compare with%s", subject, suggest_offer(&nearest));
    }
    puts("compatible");
}

static int check(struct registry_api *l) {
    struct cli *c = l->c;
    struct registry_schema draft;
    struct schema_request q = {ASK_CHECK, c->args[0], version_of(c, 0), .draft = &draft,
                               .normalize = cli_has(c, "normalize")};
    int status = c->failed ? c->failed : read_draft(l, &draft);
    if (status) return status;

    const struct jvalue *answer = registry_api_ask(l, &q);
    if (!answer) return refused(l);

    bool is_compatible = records_flag_at(answer, "is_compatible");
    if (print_json(c, answer)) return is_compatible ? 0 : CLI_FAILED;
    if (!is_compatible) return tell_conflicts(q.subject, jvalue_get(answer, "messages"));
    tell_compatible(l, q.subject);
    return 0;
}

/* The refusal has the conflicts in one long line; a check has them one by one. */
static int explain_refusal(struct registry_api *l, struct schema_request *q) {
    if (registry_status(l->answer.code) != registry_status(REGISTRY_INCOMPATIBLE)) return refused(l);
    const char *why = arena_printf(&l->admin.arena, "%s", registry_api_why(l));
    q->question = ASK_CHECK;
    const struct jvalue *reasons = jvalue_get(registry_api_ask(l, q), "messages");
    return jvalue_count(reasons) ? tell_conflicts(q->subject, reasons) : cli_fail("%s", why);
}

static int register_draft(struct registry_api *l) {
    struct cli *c = l->c;
    struct registry_schema draft;
    int status = read_draft(l, &draft);
    if (status) return status;

    struct schema_request q = {ASK_REGISTER, c->args[0], .draft = &draft,
                               .normalize = cli_has(c, "normalize")};
    const struct jvalue *answer = registry_api_ask(l, &q);
    if (!answer) return explain_refusal(l, &q);

    if (number_at(answer, "version") == 1) {
        struct suggestion nearest = registry_api_nearest(l, q.subject);
        if (suggest_is_typo(&nearest))
            cli_note(arena_printf(&l->results, "this is the first version of subject '%s'%s", q.subject,
                                  suggest_offer(&nearest)));
    }
    if (print_json(c, answer)) return 0;

    printf("%s: id %d", q.subject, number_at(answer, "id"));
    printf(number_at(answer, "version") ? ", version %d\n" : "\n", number_at(answer, "version"));
    return 0;
}

/* ---- delete ---- */

/* The API deletes for good only what is deleted softly already, so --permanent does both. */
static int delete_versions(struct registry_api *l) {
    struct cli *c = l->c;
    int32_t version = version_of(c, 0);
    if (c->failed) return c->failed;
    struct schema_request q = {version ? ASK_DELETE_VERSION : ASK_DELETE_SUBJECT, c->args[0], version};
    const struct jvalue *answer = registry_api_ask(l, &q);
    int code = l->answer.code;
    q.permanent = cli_has(c, "permanent");
    if (q.permanent && (answer || code == REGISTRY_SUBJECT_DELETED || code == REGISTRY_VERSION_DELETED)) {
        if (jvalue_is_integer(answer)) q.number = registry_api_number(answer);
        answer = registry_api_ask(l, &q);
    }
    if (!answer) return not_found(l, &q);

    struct jvalue versions = answer->kind == J_ARRAY ? *answer : (struct jvalue){J_ARRAY, 1, .items = answer};
    if (print_json(c, &versions)) return 0;

    printf("%s: deleted version%s", q.subject, versions.len == 1 ? "" : "s");
    for (uint32_t i = 0; i < versions.len; i++)
        printf("%s %d", i ? "," : "", registry_api_number(&versions.items[i]));
    puts(q.permanent ? " permanently" : "; records that use it can still be read");
    return 0;
}

/* ---- tables ---- */

static int run(struct cli *c) {
    const char *name = c->command->name;
    struct registry_api l;
    if (c->args_n && !*c->args[0]) return cli_wrong_usage("the subject's name is empty");
    int status = registry_api_open(&l, c);
    if (!status)
        status = !strcmp(name, "list")       ? list(&l)
                 : !strcmp(name, "get")      ? get(&l)
                 : !strcmp(name, "register") ? register_draft(&l)
                 : !strcmp(name, "check")    ? check(&l)
                                             : delete_versions(&l);
    registry_api_close(&l);
    return status;
}

#define DELETED_OPTION                                                                                       \
    { 0, "deleted", NULL, "include soft-deleted subjects and versions" }
#define DRAFT_OPTIONS                                                                                        \
    {'t', "type", "TYPE", "the schema's format (default: detected from the file's name or text)",            \
     "avro json protobuf"},                                                                                  \
        {'r', "reference", "NAME=SUBJECT[@VERSION]",                                                         \
         "resolve a type, $ref or import from another subject; may be repeated"},                            \
        {0, "normalize", NULL, "normalize the text first"}, SCHEMA_REGISTRY_OPTION

static const struct cli_option list_options[] = {DELETED_OPTION, SCHEMA_REGISTRY_OPTION, {0}};
static const struct cli_option get_options[] = {
    {'v', "version", "N", "the version to print (default: latest)"},
    {0, "id", "ID", "the schema with this id"},
    {0, "resolved", NULL, "print an Avro schema with its references inlined"},
    DELETED_OPTION,
    SCHEMA_REGISTRY_OPTION,
    {0},
};
static const struct cli_option register_options[] = {DRAFT_OPTIONS, {0}};
static const struct cli_option check_options[] = {
    {'v', "version", "N",
     "check only against this version (default: as the subject's compatibility level requires)"},
    DRAFT_OPTIONS,
    {0},
};
static const struct cli_option delete_options[] = {
    {'v', "version", "N", "only this version, or latest (default: all)"},
    {0, "permanent", NULL, "hard delete: records that use the schema can no longer be decoded"},
    SCHEMA_REGISTRY_OPTION,
    {0},
};
static const struct cli_example list_examples[] = {
    {"ottla schema list", "all subjects"},
    {"ottla schema list orders-value", "the versions of one subject"},
    {0},
};
static const struct cli_example get_examples[] = {
    {"ottla schema get orders-value", "the text of the latest version"},
    {"ottla schema get --id 7 --json", "with its references, metadata and rules"},
    {0},
};
static const struct cli_example register_examples[] = {
    {"ottla schema register orders-value order.avsc", "for the values of the topic orders"},
    {"ottla schema register orders-value order.proto -r money.proto=money", "it imports the subject money"},
    {0},
};
static const struct cli_example check_examples[] = {
    {"ottla schema check orders-value order.avsc",
     "prints the reasons and exits with status 1 if it is not compatible"},
    {0},
};
static const struct cli_example delete_examples[] = {
    {"ottla schema delete orders-value -v 3", "one version"},
    {"ottla schema delete orders-value --permanent", "delete all versions permanently"},
    {0},
};
static const struct cli_command commands[] = {
    {"list", "[SUBJECT]", "list the subjects, or the versions of one subject", run, NULL, list_options,
     list_examples, NULL, CLI_CLIENT | CLI_JSON, .most = 1},
    {"get", "[SUBJECT]", "print a schema", run, NULL, get_options, get_examples, NULL, CLI_CLIENT | CLI_JSON,
     .most = 1},
    {"register", "SUBJECT [FILE]", "register a new version, from a file or standard input", run, NULL,
     register_options, register_examples, NULL, CLI_CLIENT | CLI_JSON, HINT_FILE, 1, 2},
    {"check", "SUBJECT [FILE]", "test whether a schema is compatible, without registering it", run, NULL,
     check_options, check_examples, NULL, CLI_CLIENT | CLI_JSON, HINT_FILE, 1, 2},
    {"delete", "SUBJECT", "delete a subject, or one version", run, NULL, delete_options, delete_examples,
     NULL, CLI_CLIENT | CLI_JSON, .least = 1, .most = 1},
    {0},
};
const struct cli_command cli_schema_command = {
    "schema", .summary = "list, get, register, check, delete schemas", .commands = commands};
