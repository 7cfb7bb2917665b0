"""A cluster in which everybody has only a broker's rights on the cluster, and all rights on everything else."""

from lib import wire
from lib.case import equal

AUTHORIZER = {"authorizer_class_name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow_everyone_if_no_acl_found": "true"}
CLUSTER, LITERAL, ALLOW, DESCRIBE, CLUSTER_ACTION = 4, 3, 3, 8, 9


def keep_only_broker_rights(node):
    """The node has the settings of AUTHORIZER."""
    rule = {"resourceType": CLUSTER, "resourceName": "kafka-cluster", "resourcePatternType": LITERAL, "principal": "User:*", "host": "*"}
    rules = [{**rule, "permissionType": ALLOW, "operation": operation} for operation in (CLUSTER_ACTION, DESCRIBE)]
    equal(wire.errors_in(node.ask("CreateAcls", 3, creations=rules)), {0}, "the rules")
