#include "client/admin/access/shared_grants.h"

#include <string.h>

#include "base/prefix.h"
#include "client/admin/access/acls.h"

#define VIEWS_PREFIX "__ottla_catalog/"

static bool allows(const struct acl_rule *rule, int8_t type, int8_t operation) {
    return rule->permission == ACL_ALLOW && rule->type == type &&
           (rule->operation == operation || rule->operation == ACL_ALL);
}

static bool covers(const struct acl_rule *rule, const char *name) {
    if (rule->pattern == ACL_PREFIXED) return str_begins_with(name, rule->resource);
    return !strcmp(name, rule->resource);
}

/* A shorter prefix counts as a wildcard, which does not reach ottla's own names (own_names.h). */
static bool names_and_covers(const struct acl_rule *rule, const char *shortest_prefix, const char *name) {
    return str_begins_with(rule->resource, shortest_prefix) && covers(rule, name);
}

static bool is_for_views(const struct acl_rule *rule) {
    return allows(rule, ACL_TOPIC, ACL_WRITE) && str_begins_with(rule->resource, VIEWS_PREFIX);
}

static bool shares_views(struct admin *a, const struct acl_rule *added) {
    if (!strcmp(added->principal, "User:*")) return true;

    struct acl_rule *rules, filter = ACL_EVERY_RULE;
    int32_t n;
    filter.type = ACL_TOPIC;
    if (acl_try(a, &filter, &rules, &n)) return false;

    for (const struct acl_rule *other = rules; other < rules + n; other++)
        if (is_for_views(other) && strcmp(other->principal, added->principal) != 0 &&
            (covers(other, added->resource) || covers(added, other->resource)))
            return true;
    return false;
}

const char *shared_grant_warning(struct admin *a, const struct acl_rule *added) {
    bool reads_group = allows(added, ACL_GROUP, ACL_READ);

    if (reads_group && names_and_covers(added, "ottla-sql", "ottla-sql-"))
        return "this rule lets its user move the offsets of every continuous query, so that the queries of "
               "others skip or repeat records. A prefix such as ottla-sql-alice_ covers only the queries "
               "whose names begin with alice_";
    if (reads_group && names_and_covers(added, "__ottla", "__ottla_doors"))
        return "this rule lets its user remove or impersonate a REST server, through the group "
               "__ottla_doors. Grant it only to the login of `ottla web`";
    if (is_for_views(added) && shares_views(a, added))
        return "another user may write the same views, and with a Kafka producer each can change the other's "
               "definitions. To keep them apart, give each a schema of its own";
    return NULL;
}
