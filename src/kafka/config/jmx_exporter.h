/* The port on which Prometheus' JMX exporter would serve, as -javaagent:JAR=[HOST:]PORT:FILE among the JVM's
 * options says. The rules in FILE are not applied. Any thread. */
#ifndef OTTLA_KAFKA_CONFIG_JMX_EXPORTER_H
#define OTTLA_KAFKA_CONFIG_JMX_EXPORTER_H

struct config_outside;

struct jmx_exporter {
    char listener[300]; /* HTTP://host:port; "": no port is to be opened */
};

/* For a server that starts. It logs a warning for each agent that it does not stand in for. own_listeners:
 * the addresses that a node is configured with, whose ports stay theirs; NULL: the server is no node. */
struct jmx_exporter jmx_exporter_choose(const struct config_outside *outside, const char *own_listeners);

#endif
