#include "kafka/wire/acl.h"

#include <stddef.h>

static const char *const resources[] = {
    "UNKNOWN", "ANY", "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER"};
static const char *const patterns[] = {"UNKNOWN", "ANY", "MATCH", "LITERAL", "PREFIXED"};
static const char *const permissions[] = {"UNKNOWN", "ANY", "DENY", "ALLOW"};
static const char *const operations[] = {"UNKNOWN",
                                         "ANY",
                                         "ALL",
                                         "READ",
                                         "WRITE",
                                         "CREATE",
                                         "DELETE",
                                         "ALTER",
                                         "DESCRIBE",
                                         "CLUSTER_ACTION",
                                         "DESCRIBE_CONFIGS",
                                         "ALTER_CONFIGS",
                                         "IDEMPOTENT_WRITE",
                                         "CREATE_TOKENS",
                                         "DESCRIBE_TOKENS",
                                         "TWO_PHASE_COMMIT"};

static const char *name_of(const char *const *names, size_t n, int v) {
    return names[v > 0 && (size_t)v < n ? v : 0];
}
#define NAME_OF(names, v) name_of(names, sizeof names / sizeof *names, v)

const char *acl_resource_name(int v) { return NAME_OF(resources, v); }
const char *acl_pattern_name(int v) { return NAME_OF(patterns, v); }
const char *acl_permission_name(int v) { return NAME_OF(permissions, v); }
const char *acl_operation_name(int v) { return NAME_OF(operations, v); }

#define BIT(operation) (1u << (operation))

uint32_t acl_supported(int resource) {
    static const uint32_t bits[ACL_RESOURCES] = {
        [ACL_TOPIC] = BIT(ACL_READ) | BIT(ACL_WRITE) | BIT(ACL_CREATE) | BIT(ACL_DESCRIBE) | BIT(ACL_DELETE) |
                      BIT(ACL_ALTER) | BIT(ACL_DESCRIBE_CONFIGS) | BIT(ACL_ALTER_CONFIGS),
        [ACL_GROUP] = BIT(ACL_READ) | BIT(ACL_DESCRIBE) | BIT(ACL_DELETE) | BIT(ACL_DESCRIBE_CONFIGS) |
                      BIT(ACL_ALTER_CONFIGS),
        [ACL_CLUSTER] = BIT(ACL_CREATE) | BIT(ACL_CLUSTER_ACTION) | BIT(ACL_DESCRIBE_CONFIGS) |
                        BIT(ACL_ALTER_CONFIGS) | BIT(ACL_IDEMPOTENT_WRITE) | BIT(ACL_ALTER) |
                        BIT(ACL_DESCRIBE),
        [ACL_TRANSACTIONAL_ID] = BIT(ACL_DESCRIBE) | BIT(ACL_WRITE) | BIT(ACL_TWO_PHASE_COMMIT),
        [ACL_DELEGATION_TOKEN] = BIT(ACL_DESCRIBE),
        [ACL_USER] = BIT(ACL_CREATE_TOKENS) | BIT(ACL_DESCRIBE_TOKENS)};
    return resource > ACL_ANY && resource < ACL_RESOURCES ? bits[resource] | BIT(ACL_ALL) : 0;
}
