/* The routes of the schema registry. services/http/route.h says what a row means. */
#ifndef OTTLA_SERVICES_REGISTRY_ROUTES_H
#define OTTLA_SERVICES_REGISTRY_ROUTES_H

#include "services/http/route.h"

/* clang-format off */
#define REGISTRY_ROUTES(ROUTE) \
    ROUTE(GET, "/schemas/ids/{id}", sr_by_id, ROUTE_REGISTRY | ROUTE_AT_ONCE, "a schema by its id") \
    ROUTE(GET, "/schemas/ids/{id}/schema", sr_text_by_id, ROUTE_REGISTRY, "its bare text") \
    ROUTE(GET, "/schemas/ids/{id}/subjects", sr_subjects_of_id, ROUTE_REGISTRY, "the subjects that have it") \
    ROUTE(GET, "/schemas/ids/{id}/versions", sr_versions_of_id, ROUTE_REGISTRY, \
          "the same with their versions") \
    ROUTE(GET, "/schemas/guids/{guid}", sr_by_guid, ROUTE_REGISTRY, "a schema by its guid") \
    ROUTE(GET, "/schemas/guids/{guid}/ids", sr_ids_of_guid, ROUTE_REGISTRY, "its id in each context") \
    ROUTE(GET, "/schemas/types", sr_types, ROUTE_REGISTRY, "the formats of schemas") \
    ROUTE(GET, "/schemas", sr_schemas, ROUTE_REGISTRY, "the versions of all subjects") \
    ROUTE(GET, "/subjects", sr_subjects, ROUTE_REGISTRY, "the subjects") \
    ROUTE(POST, "/subjects/{subject}", sr_look_up, ROUTE_REGISTRY | ROUTE_LARGE | ROUTE_READS, \
          "find a schema in a subject") \
    ROUTE(DELETE, "/subjects/{subject}", sr_delete_subject, ROUTE_REGISTRY, "delete a subject") \
    ROUTE(GET, "/subjects/{subject}/metadata", sr_with_metadata, ROUTE_REGISTRY, \
          "the latest version with some metadata") \
    ROUTE(GET, "/subjects/{subject}/versions", sr_versions, ROUTE_REGISTRY, "the versions of a subject") \
    ROUTE(POST, "/subjects/{subject}/versions", sr_register, ROUTE_REGISTRY | ROUTE_LARGE, \
          "register a schema") \
    ROUTE(GET, "/subjects/{subject}/versions/{version}", sr_version, ROUTE_REGISTRY, "a version") \
    ROUTE(DELETE, "/subjects/{subject}/versions/{version}", sr_delete_version, ROUTE_REGISTRY, \
          "delete a version") \
    ROUTE(GET, "/subjects/{subject}/versions/{version}/schema", sr_version_text, ROUTE_REGISTRY, \
          "its bare text") \
    ROUTE(GET, "/subjects/{subject}/versions/{version}/referencedby", sr_referenced_by, ROUTE_REGISTRY, \
          "the ids that refer to it") \
    ROUTE(POST, "/subjects/{subject}/versions/{version}/tags", sr_tag, ROUTE_REGISTRY | ROUTE_LARGE, \
          "register it again with other tags or rules") \
    ROUTE(POST, "/compatibility/subjects/{subject}/versions", sr_check_all, \
          ROUTE_REGISTRY | ROUTE_LARGE | ROUTE_READS, \
          "check a schema as a registration would") \
    ROUTE(POST, \
          "/compatibility/subjects/{subject}/versions/{version}", sr_check, \
          ROUTE_REGISTRY | ROUTE_LARGE | ROUTE_READS, \
          "check a schema against one version") \
    ROUTE(GET, "/config", sr_config, ROUTE_REGISTRY, "the registry's configuration") \
    ROUTE(PUT, "/config", sr_set_config, ROUTE_REGISTRY, "change it") \
    ROUTE(DELETE, "/config", sr_delete_config, ROUTE_REGISTRY, "set it back") \
    ROUTE(GET, "/config/{subject}", sr_subject_config, ROUTE_REGISTRY, "a subject's configuration") \
    ROUTE(PUT, "/config/{subject}", sr_set_subject_config, ROUTE_REGISTRY, "change it") \
    ROUTE(DELETE, "/config/{subject}", sr_delete_subject_config, ROUTE_REGISTRY, "remove it") \
    ROUTE(GET, "/mode", sr_mode, ROUTE_REGISTRY, "the registry's mode") \
    ROUTE(PUT, "/mode", sr_set_mode, ROUTE_REGISTRY, "change it") \
    ROUTE(DELETE, "/mode", sr_delete_mode, ROUTE_REGISTRY, "set it back") \
    ROUTE(GET, "/mode/{subject}", sr_subject_mode, ROUTE_REGISTRY, "a subject's mode") \
    ROUTE(PUT, "/mode/{subject}", sr_set_subject_mode, ROUTE_REGISTRY, "change it") \
    ROUTE(DELETE, "/mode/{subject}", sr_delete_subject_mode, ROUTE_REGISTRY, "remove it") \
    ROUTE(GET, "/contexts", sr_contexts, ROUTE_REGISTRY, "the contexts") \
    ROUTE(DELETE, "/contexts/{context}", sr_delete_context, ROUTE_REGISTRY, "delete an empty context") \
    ROUTE(GET, "/associations/subjects/{subject}", sr_associations_of_subject, ROUTE_REGISTRY, \
          "the topics that use a subject") \
    ROUTE(GET, "/associations/resources/{namespace}/{topic}", sr_associations_of_name, ROUTE_REGISTRY, \
          "the subjects that a topic uses") \
    ROUTE(GET, "/associations/resources/{resource}", sr_associations_of_id, ROUTE_REGISTRY, \
          "the same by its id") \
    ROUTE(PUT, "/associations/resources/{resource}", sr_set_associations, ROUTE_REGISTRY, \
          "create or change its associations") \
    ROUTE(DELETE, "/associations/resources/{resource}", sr_dissociate, ROUTE_REGISTRY, "delete them") \
    ROUTE(POST, "/associations", sr_associate, ROUTE_REGISTRY, "associate a topic with subjects") \
    ROUTE(POST, "/associations:batchGet", sr_get_associations, ROUTE_REGISTRY | ROUTE_READS, \
          "the associations of many topics") \
    ROUTE(POST, "/associations:batchMutate", sr_change_associations, ROUTE_REGISTRY, "change them") \
    ROUTE(GET, "/v1/metadata/id", sr_cluster_id, ROUTE_REGISTRY, "the id of the registry's cluster") \
    ROUTE(GET, "/v1/metadata/version", sr_release, ROUTE_REGISTRY, "the registry's release")
/* clang-format on */

REGISTRY_ROUTES(ROUTE_DECLARE)

#endif
