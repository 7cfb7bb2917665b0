/* The option --upgrade of `ottla storage info` and `ottla doctor`: which changes since earlier versions
 * concern a node or a cluster. It is an option because all versions report the same release number. Main
 * thread. */
#ifndef OTTLA_CLI_UPGRADE_UPGRADE_H
#define OTTLA_CLI_UPGRADE_UPGRADE_H

struct cli;
struct config;
struct json;

/* Checks a node's settings. Adds the member "upgrade" to the open object, or prints text if json is NULL. */
void upgrade_report_node(const struct config *config, struct json *json);
/* Reads the cluster, prints the report, and returns the exit status. Changes nothing. */
int upgrade_report_cluster(struct cli *c);

#endif
