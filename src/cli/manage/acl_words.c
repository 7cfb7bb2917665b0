/* The words of `ottla acl`: who, what, on which resources. */
#include <ctype.h>
#include <stdio.h>

#include "base/io/net/socket.h"
#include "cli/manage/acl.h"

/* ---- from words ---- */

/* Any case, with or without hyphens: "describeConfigs". 0: there is none. */
static int8_t operation_of(const char *word, size_t len) {
    for (int op = ACL_ALL; op < ACL_OPERATIONS; op++) {
        const char *name = acl_operation_name(op);
        size_t i = 0;
        for (; i < len; i++) {
            if (word[i] == '-' || word[i] == '_') continue;
            name += *name == '_';
            if (toupper((unsigned char)word[i]) != *name) break;
            name++;
        }
        if (i == len && !*name) return (int8_t)op;
    }
    return 0;
}

static int wrong_operation(const char *word, size_t len, int8_t type) {
    char all[400] = "", text[ACL_WORD];
    for (int op = ACL_ALL; op < ACL_OPERATIONS; op++)
        if (acl_supported(type) & 1u << op) {
            acl_word(acl_operation_name(op), text);
            snprintf(all + strlen(all), sizeof all - strlen(all), "%s%s", *all ? ", " : "", text);
        }
    return cli_wrong_usage("'%.*s' is not an operation on a %s: the choices are %s", (int)len, word,
                           acl_word(acl_resource_name(type), text), all);
}

static int add(struct acl_rules *rules, struct acl_rule r) {
    if (rules->n == ACL_RULES_MAX) return cli_wrong_usage("more than %d rules at once", ACL_RULES_MAX);
    rules->v[rules->n++] = r;
    return 0;
}

/* A resource name: a literal, a prefix followed by a star, or a star for all. */
static void set_name(struct admin *a, struct acl_rule *r, const char *name) {
    size_t n = strlen(name);
    bool is_prefix = n > 1 && name[n - 1] == '*';
    r->pattern = is_prefix ? ACL_PREFIXED : ACL_LITERAL;
    r->resource = is_prefix ? admin_cstr(a, (struct kstr){name, (int32_t)n - 1}) : name;
}

static struct acl_rule rule_of(struct cli *c, struct admin *a, const char *user) {
    const char *host = cli_get(c, "host");
    char text[48];
    if (host) host = admin_cstr(a, kstr_of(socket_address_java(host, text)));
    return (struct acl_rule){
        .principal = acl_principal(a, user), .host = host ? host : "*", .permission = ACL_ALLOW};
}

int acl_words(struct cli *c, struct admin *a, const char *user, char *const *words, int words_n,
              struct acl_rules *rules) {
    struct acl_rule r = rule_of(c, a, user);
    char word[ACL_WORD];
    size_t len;
    int status = 0;
    if (words_n < 2)
        return cli_wrong_usage("%s: name an operation and a resource, as in: read topic orders", c->path);
    for (int type = ACL_TOPIC; type < ACL_RESOURCES; type++)
        if (!strcmp(acl_word(acl_resource_name(type), word), words[1])) r.type = (int8_t)type;
    if (!r.type)
        return cli_wrong_usage(
            "'%s' is not one of topic, group, cluster, transactional-id, delegation-token, user", words[1]);
    if (r.type != ACL_CLUSTER && words_n < 3)
        return cli_wrong_usage(
            "%s: the name of the %s is missing; '*' matches all names, and 'orders-*' a prefix", c->path,
            words[1]);
    set_name(a, &r, r.type == ACL_CLUSTER ? ACL_CLUSTER_NAME : words[2]);
    for (const char *p = words[0]; !status; p += len + 1) {
        len = strcspn(p, ",");
        r.operation = operation_of(p, len);
        status = acl_supported(r.type) & 1u << r.operation ? add(rules, r) : wrong_operation(p, len, r.type);
        if (!p[len]) break;
    }
    return status;
}

/* ---- roles ---- */

enum { BY_NAME, BY_GROUP, BY_ID, ON_CLUSTER };

/* What a role needs, on the resource that it is granted on and on those that the options name. */
static const struct {
    const char *role;
    int8_t type, operation, on;
} roles[] = {{"producer", ACL_TOPIC, ACL_WRITE, BY_NAME},
             {"producer", ACL_TOPIC, ACL_CREATE, BY_NAME},
             {"producer", ACL_TRANSACTIONAL_ID, ACL_WRITE, BY_ID},
             {"consumer", ACL_TOPIC, ACL_READ, BY_NAME},
             {"consumer", ACL_GROUP, ACL_READ, BY_GROUP},
             {"admin", ACL_TOPIC, ACL_ALL, BY_NAME},
             {"admin", ACL_GROUP, ACL_ALL, BY_NAME},
             {"admin", ACL_TRANSACTIONAL_ID, ACL_ALL, BY_NAME},
             {"admin", ACL_CLUSTER, ACL_ALL, ON_CLUSTER}};

int acl_role(struct cli *c, struct admin *a, const char *user, const char *role, const char *name,
             struct acl_rules *rules) {
    const char *group = cli_get(c, "group"), *id = cli_get(c, "transactional-id");
    int status = 0;
    for (size_t i = 0; i < sizeof roles / sizeof *roles && !status; i++) {
        struct acl_rule r = rule_of(c, a, user);
        const char *on[] = {[BY_NAME] = name,
                            [BY_GROUP] = group ? group : "*",
                            [BY_ID] = id,
                            [ON_CLUSTER] = strcmp(name, "*") ? NULL : ACL_CLUSTER_NAME};
        if (strcmp(roles[i].role, role) != 0 || !on[roles[i].on]) continue;
        r.type = roles[i].type;
        r.operation = roles[i].operation;
        set_name(a, &r, on[roles[i].on]);
        status = add(rules, r);
    }
    return rules->n || status
               ? status
               : cli_wrong_usage("'%s' is not a role: the choices are producer, consumer, admin", role);
}
