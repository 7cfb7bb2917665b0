/* The routes of the schema registry. services/http/route.h says what a row means. */
#ifndef OTTLA_SERVICES_REGISTRY_ROUTES_H
#define OTTLA_SERVICES_REGISTRY_ROUTES_H

#include "services/http/route.h"

/* clang-format off */
#define REGISTRY_ROUTES(ROUTE) \
    ROUTE(GET, "/schemas/ids/{id}", sr_by_id, ROUTE_REGISTRY | ROUTE_AT_ONCE, \
          "a schema by its id", "Describe on the topic of a subject that has the schema") \
    ROUTE(GET, "/schemas/ids/{id}/schema", sr_text_by_id, ROUTE_REGISTRY, \
          "only the text of a schema", "Describe on the topic of a subject that has the schema") \
    ROUTE(GET, "/schemas/ids/{id}/subjects", sr_subjects_of_id, ROUTE_REGISTRY, \
          "the subjects that have a schema", "Describe on each topic") \
    ROUTE(GET, "/schemas/ids/{id}/versions", sr_versions_of_id, ROUTE_REGISTRY, \
          "the subjects and versions that have a schema", "Describe on each topic") \
    ROUTE(GET, "/schemas/guids/{guid}", sr_by_guid, ROUTE_REGISTRY, \
          "a schema by its guid", "Describe on the topic of a subject that has the schema") \
    ROUTE(GET, "/schemas/guids/{guid}/ids", sr_ids_of_guid, ROUTE_REGISTRY, \
          "a schema's id in each context", "Describe on each topic") \
    ROUTE(GET, "/schemas/types", sr_types, ROUTE_REGISTRY, "the supported schema formats", "") \
    ROUTE(GET, "/schemas", sr_schemas, ROUTE_REGISTRY, \
          "the versions of all subjects", "Describe on each topic") \
    ROUTE(GET, "/subjects", sr_subjects, ROUTE_REGISTRY, "the subjects", "Describe on each topic") \
    ROUTE(POST, "/subjects/{subject}", sr_look_up, ROUTE_REGISTRY | ROUTE_LARGE | ROUTE_READS, \
          "find a schema in a subject", "Describe on the topic") \
    ROUTE(DELETE, "/subjects/{subject}", sr_delete_subject, ROUTE_REGISTRY, \
          "delete a subject", "Delete on the topic") \
    ROUTE(GET, "/subjects/{subject}/metadata", sr_with_metadata, ROUTE_REGISTRY, \
          "the latest version that has the given metadata", "Describe on the topic") \
    ROUTE(GET, "/subjects/{subject}/versions", sr_versions, ROUTE_REGISTRY, \
          "the versions of a subject", "Describe on the topic") \
    ROUTE(POST, "/subjects/{subject}/versions", sr_register, ROUTE_REGISTRY | ROUTE_LARGE, \
          "register a schema", "Write on the topic") \
    ROUTE(GET, "/subjects/{subject}/versions/{version}", sr_version, ROUTE_REGISTRY, \
          "a version of a subject", "Describe on the topic") \
    ROUTE(DELETE, "/subjects/{subject}/versions/{version}", sr_delete_version, ROUTE_REGISTRY, \
          "delete a version", "Delete on the topic") \
    ROUTE(GET, "/subjects/{subject}/versions/{version}/schema", sr_version_text, ROUTE_REGISTRY, \
          "only the schema text of a version", "Describe on the topic") \
    ROUTE(GET, "/subjects/{subject}/versions/{version}/referencedby", sr_referenced_by, ROUTE_REGISTRY, \
          "the ids of the schemas that reference a version", "Describe on the topic") \
    ROUTE(POST, "/subjects/{subject}/versions/{version}/tags", sr_tag, ROUTE_REGISTRY | ROUTE_LARGE, \
          "register a version again with other tags or rules", "Write on the topic") \
    ROUTE(POST, "/compatibility/subjects/{subject}/versions", sr_check_all, \
          ROUTE_REGISTRY | ROUTE_LARGE | ROUTE_READS, \
          "check a schema as a registration would", "Describe on the topic") \
    ROUTE(POST, "/compatibility/subjects/{subject}/versions/{version}", sr_check, \
          ROUTE_REGISTRY | ROUTE_LARGE | ROUTE_READS, \
          "check a schema against one version", "Describe on the topic") \
    ROUTE(GET, "/config", sr_config, ROUTE_REGISTRY, "the registry's configuration", "") \
    ROUTE(PUT, "/config", sr_set_config, ROUTE_REGISTRY, \
          "change the registry's configuration", "AlterConfigs and Describe on the cluster") \
    ROUTE(DELETE, "/config", sr_delete_config, ROUTE_REGISTRY, \
          "reset the registry's configuration", "AlterConfigs and Describe on the cluster") \
    ROUTE(GET, "/config/{subject}", sr_subject_config, ROUTE_REGISTRY, \
          "a subject's configuration", "Describe on the topic") \
    ROUTE(PUT, "/config/{subject}", sr_set_subject_config, ROUTE_REGISTRY, \
          "change a subject's configuration", "AlterConfigs and Describe on the topic") \
    ROUTE(DELETE, "/config/{subject}", sr_delete_subject_config, ROUTE_REGISTRY, \
          "remove a subject's configuration", "AlterConfigs and Describe on the topic") \
    ROUTE(GET, "/mode", sr_mode, ROUTE_REGISTRY, "the registry's mode", "") \
    ROUTE(PUT, "/mode", sr_set_mode, ROUTE_REGISTRY, \
          "change the registry's mode", "AlterConfigs and Describe on the cluster") \
    ROUTE(DELETE, "/mode", sr_delete_mode, ROUTE_REGISTRY, \
          "reset the registry's mode", "AlterConfigs and Describe on the cluster") \
    ROUTE(GET, "/mode/{subject}", sr_subject_mode, ROUTE_REGISTRY, \
          "a subject's mode", "Describe on the topic") \
    ROUTE(PUT, "/mode/{subject}", sr_set_subject_mode, ROUTE_REGISTRY, \
          "change a subject's mode", "AlterConfigs and Describe on the topic") \
    ROUTE(DELETE, "/mode/{subject}", sr_delete_subject_mode, ROUTE_REGISTRY, \
          "remove a subject's mode", "AlterConfigs and Describe on the topic") \
    ROUTE(GET, "/contexts", sr_contexts, ROUTE_REGISTRY, "the contexts", "") \
    ROUTE(DELETE, "/contexts/{context}", sr_delete_context, ROUTE_REGISTRY, \
          "delete an empty context", "AlterConfigs and Describe on the cluster") \
    ROUTE(GET, "/associations/subjects/{subject}", sr_associations_of_subject, ROUTE_REGISTRY, \
          "the topics that use a subject", "Describe on the topic") \
    ROUTE(GET, "/associations/resources/{namespace}/{topic}", sr_associations_of_name, ROUTE_REGISTRY, \
          "the subjects that a topic uses", "Describe on the topic") \
    ROUTE(GET, "/associations/resources/{resource}", sr_associations_of_id, ROUTE_REGISTRY, \
          "the subjects that a topic uses, by the topic's id", "Describe on the topic") \
    ROUTE(PUT, "/associations/resources/{resource}", sr_set_associations, ROUTE_REGISTRY, \
          "create or change a topic's associations", \
          "AlterConfigs on the topic, Describe on the subject's topic") \
    ROUTE(DELETE, "/associations/resources/{resource}", sr_dissociate, ROUTE_REGISTRY, \
          "delete a topic's associations", "AlterConfigs on the topic, Describe on the subject's topic") \
    ROUTE(POST, "/associations", sr_associate, ROUTE_REGISTRY, \
          "associate a topic with subjects", "AlterConfigs on the topic, Describe on the subject's topic") \
    ROUTE(POST, "/associations:batchGet", sr_get_associations, ROUTE_REGISTRY | ROUTE_READS, \
          "the associations of many topics", "Describe on each topic") \
    ROUTE(POST, "/associations:batchMutate", sr_change_associations, ROUTE_REGISTRY, \
          "change the associations of many topics", \
          "AlterConfigs on the topic, Describe on the subject's topic") \
    ROUTE(GET, "/v1/metadata/id", sr_cluster_id, ROUTE_REGISTRY, "the id of the registry's cluster", "") \
    ROUTE(GET, "/v1/metadata/version", sr_release, ROUTE_REGISTRY, "the registry's version", "")
/* clang-format on */

REGISTRY_ROUTES(ROUTE_DECLARE)

#endif
