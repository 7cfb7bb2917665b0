/* kafka-storage: kafka.tools.StorageTool. Its commands format, info and random-uuid have the options and
 * output of `ottla storage`. version-mapping and feature-dependencies are those of kafka-features, as in
 * Kafka's tool. A wrong command line ends with status 1. */
#include <string.h>

#include "cli/cli.h"
#include "cli/command.h"
#include "cli/kafka_tools/dispatch.h"

int kafka_storage_main(int argc, char **argv) {
    if (argc > 1 && (!strcmp(argv[1], "version-mapping") || !strcmp(argv[1], "feature-dependencies"))) {
        for (int i = 2; i < argc; i++) {
            if (!strcmp(argv[i], "-r")) argv[i] = (char *)"--release-version";
            if (!strcmp(argv[i], "-f")) argv[i] = (char *)"--feature";
        }
        return kafka_features_main(argc, argv);
    }
    argv[0] = (char *)"storage";
    return cli_run(&cli_storage_command, argc, argv) == CLI_DONE ? 0 : 1;
}
