/* The system properties (-DNAME=VALUE) and the agents that a JVM started by Kafka's scripts would have. They
 * come from the variables that kafka-run-class.sh puts on the command line, from those that the JVM reads by
 * itself, and from the files of options that these name. What is returned lives in the arena. Any thread. */
#ifndef OTTLA_KAFKA_CONFIG_JVM_OPTIONS_H
#define OTTLA_KAFKA_CONFIG_JVM_OPTIONS_H

struct arena;
struct config_outside;

struct jvm_option {
    struct jvm_option *next;
    const char *name, *value;
    const char *source; /* the variable or the file that has it */
};

struct jvm_agent {
    struct jvm_agent *next;
    const char *option;    /* such as -javaagent:JAR */
    const char *arguments; /* what follows its =, or "" */
    const char *source;
};

struct jvm_options {
    struct jvm_option *first; /* each name once, with the value that counts */
    struct jvm_agent *agents; /* in the order of the options */
    const char *unreadable;   /* a file of options that could not be read; NULL: none */
};

/* outside may be NULL: then there are none. */
struct jvm_options jvm_options_read(const struct config_outside *outside, struct arena *a);
/* The value of one property; NULL: it is not set. */
const char *jvm_options_property(const struct config_outside *outside, struct arena *a, const char *name);
/* The path in a value that names a file of Java's security: also as a file: URL, or after the = that means
 * "this file alone". It points into the value. NULL for NULL. */
const char *jvm_options_path(const char *value);

#endif
