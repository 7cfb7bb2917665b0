/* The codes of access control on the wire and in the metadata log: ResourceType, PatternType, AclOperation,
 * AclPermissionType. The first code of each is 0 (UNKNOWN), then ANY, which only filters use. */
#ifndef OTTLA_KAFKA_WIRE_ACL_H
#define OTTLA_KAFKA_WIRE_ACL_H

#include <stdint.h>

enum { ACL_UNKNOWN, ACL_ANY };

enum acl_resource {
    ACL_TOPIC = 2,
    ACL_GROUP,
    ACL_CLUSTER, /* its only name is ACL_CLUSTER_NAME */
    ACL_TRANSACTIONAL_ID,
    ACL_DELEGATION_TOKEN,
    ACL_USER,
    ACL_RESOURCES
};
#define ACL_CLUSTER_NAME "kafka-cluster"

enum acl_pattern { ACL_MATCH = 2 /* only of filters */, ACL_LITERAL, ACL_PREFIXED, ACL_PATTERNS };

enum acl_operation {
    ACL_ALL = 2,
    ACL_READ,
    ACL_WRITE,
    ACL_CREATE,
    ACL_DELETE,
    ACL_ALTER,
    ACL_DESCRIBE,
    ACL_CLUSTER_ACTION,
    ACL_DESCRIBE_CONFIGS,
    ACL_ALTER_CONFIGS,
    ACL_IDEMPOTENT_WRITE,
    ACL_CREATE_TOKENS,
    ACL_DESCRIBE_TOKENS,
    ACL_TWO_PHASE_COMMIT,
    ACL_OPERATIONS
};

enum acl_permission { ACL_DENY = 2, ACL_ALLOW, ACL_PERMISSIONS };

/* A rule: who ("User:alice"), from where, may or may not do what with which resources. */
struct acl_rule {
    const char *resource, *principal, *host;
    int8_t type, pattern, operation, permission;
};

/* The operations that a type of resources knows, as bits (AclEntry.supportedOperations). */
uint32_t acl_supported(int resource);

/* As the reference writes them, "TRANSACTIONAL_ID"; "UNKNOWN" for any other code. */
const char *acl_resource_name(int resource);
const char *acl_pattern_name(int pattern);
const char *acl_operation_name(int operation);
const char *acl_permission_name(int permission);

#endif
