# Turns the variables KAFKA_* into properties, as the image apache/kafka does, and fills in what a single node needs.
# `all` has the properties to print, `in_file` those of the mounted or the default file, which is printed already.
# bitnami.awk adds the variables of Bitnami's image.

function value(name) { return name in all ? all[name] : "" }
function effective(name) { return name in all ? all[name] : name in in_file ? in_file[name] : "" }
function standard(name, text) { if (effective(name) == "") all[name] = text }
function take(name,  text) { text = value(name); delete all[name]; return text }
function append(name, item) { all[name] = effective(name) == "" ? item : effective(name) "," item }

function refuse(reason) {
    if (!(reason in refusals)) print "error: " reason > "/dev/stderr"
    refusals[reason] = failed = 1
}

# Standard input has NAME=VALUE, each followed by the byte 1. The first of a name counts.
function read_dropped_variables(variables,  entry, name) {
    RS = "\001"
    while ((getline entry) > 0) {
        name = substr(entry, 1, index(entry, "=") - 1)
        if (name ~ /[^A-Za-z0-9_]/ && !(name in variables)) variables[name] = substr(entry, length(name) + 2)
    }
    RS = "\n"
}

function read_variables(  variables, words, ignored, variable, name, i) {
    split("VERSION HEAP_OPTS LOG4J_OPTS OPTS JMX_OPTS JMX_PORT JMX_HOSTNAME JVM_PERFORMANCE_OPTS GC_LOG_OPTS LOG4J_ROOT_LOGLEVEL " \
          "LOG4J_LOGGERS TOOLS_LOG4J_LOGLEVEL ZOOKEEPER_CONNECT", words, " ")
    for (i in words) ignored["KAFKA_" words[i]] = 1

    for (variable in ENVIRON) variables[variable] = ENVIRON[variable]
    read_dropped_variables(variables)

    for (variable in variables) {
        if (variable !~ /^KAFKA_/ || variable in ignored) continue
        # Kubernetes makes these for a service called kafka-ottla, and a node refuses unknown keys of its own.
        if (variable ~ /^KAFKA_OTTLA_(.*_)?(SERVICE_HOST|SERVICE_PORT(_.*)?|PORT|PORT_[0-9]+_.*)$/) continue
        name = tolower(substr(variable, 7))
        gsub(/_/, ".", name)
        gsub(/\.\.\./, "-", name)
        gsub(/\.\./, "_", name)
        all[name] = variables[variable]
        sub(/[\r\n]+$/, "", all[name]) # a block of YAML ends with one
    }
    is_bitnami = take_bitnami_variables()

    # Compose files that share their variables among nodes blank these out.
    if (value("listeners") == "") delete all["listeners"]
    if (value("advertised.listeners") == "") delete all["advertised.listeners"]
}

# Only the simple form, name=value in one line, which is enough to see what the file leaves open.
function read_file(path,  line, name) {
    while ((getline line < path) > 0) {
        sub(/^\357\273\277/, "", line) # a byte order mark
        sub(/^[ \t]+/, "", line)
        sub(/[ \t\r]+$/, "", line)
        if (line == "") continue
        has_file = 1
        name = line
        sub(/[ \t=:].*/, "", name)
        sub(/^[^ \t=:]*[ \t]*[=:]?[ \t]*/, "", line)
        in_file[name] = line
    }
}

function has_variables(  name) {
    for (name in all) return 1
    return 0
}

function use_default_file(  path, line) {
    path = "/etc/kafka/docker/server.properties"
    while ((getline line < path) > 0) print line
    print "" # in case its last line ends with a backslash
    close(path)

    read_file(path)
}

# ---- where the data goes ----

function is_directory(path) { return system("test -d " path) == 0 }
function is_file(path) { return system("test -f " path) == 0 }

# Is something mounted at /tmp that may outlive the container? A tmpfs of its own does not.
function tmp_is_volume() { return system("grep -v ' / /tmp .* - tmpfs ' /proc/self/mountinfo | cut -d ' ' -f 5 | grep -qx /tmp") == 0 }

function bitnami_is_volume() { return system("cut -d ' ' -f 5 /proc/self/mountinfo | grep -qxE '/bitnami(/kafka(/data)?)?'") == 0 }

function warn_of_log_dir(folder, reason) {
    print "warning: the data is in " folder ", not in " VOLUME ", because " reason ". Set KAFKA_LOG_DIRS to choose." > "/dev/stderr"
}

# The image's volume. But in_tmp, where apache/kafka has the data, stays in use if someone has data or a volume there. So do the places of
# Confluent's and Bitnami's images.
function choose_log_dir(in_tmp) {
    if (is_directory(in_tmp)) {
        if (is_directory(VOLUME "/kafka-logs")) warn_of_log_dir(in_tmp, "that folder exists, too")
        return in_tmp
    }
    if (is_directory(VOLUME "/kafka-logs")) return VOLUME "/kafka-logs"
    if (is_file(VOLUME "/meta.properties")) return VOLUME
    if (bitnami_is_volume()) return "/bitnami/kafka/data"

    if (!tmp_is_volume()) return VOLUME "/kafka-logs"
    warn_of_log_dir(in_tmp, "/tmp is a volume")
    return in_tmp
}

# Returns a log directory other than that one, in a place where images of Kafka have theirs; "" if there is none.
function find_other_data(chosen,  command, path, found) {
    command = "for folder in /var/lib/kafka /var/lib/kafka/* " VOLUME "/* /bitnami/kafka/data /kafka/* /kafka/data/* /data /data/* " \
              "/data/kafka/* /opt/kafka/data /opt/kafka/kafka-logs /tmp/kafka-logs /tmp/kraft-combined-logs; " \
              "do [ ! -f \"$folder/meta.properties\" ] || echo \"$folder\"; done"
    while ((command | getline path) > 0)
        if (found == "" && path != chosen && path != effective("metadata.log.dir")) found = path
    close(command)
    return found
}

# An empty cluster beside the data would look like the loss of all topics.
function refuse_other_data(other, chosen) {
    refuse(other " has the data of a Kafka node, and " chosen " has none. To use that data, set KAFKA_LOG_DIRS=" other \
           ". For a new cluster, set KAFKA_LOG_DIRS=" chosen ".")
}

function default_log_dir(in_tmp,  chosen, other) {
    chosen = choose_log_dir(in_tmp)
    other = find_other_data(chosen)
    if (other == "") return chosen

    if (is_file(chosen "/meta.properties") || is_directory(in_tmp))
        print "warning: the node uses " chosen ", but " other " has data, too. Set KAFKA_LOG_DIRS to choose." > "/dev/stderr"
    else
        refuse_other_data(other, chosen)
    return chosen
}

# A mounted copy of the default file must find the data where the default file has put it.
function set_log_dirs(is_default_file) {
    if (value("log.dirs") != "") return

    if (effective("log.dirs") == "/tmp/kraft-combined-logs") {
        all["log.dirs"] = default_log_dir(is_default_file && is_directory("/tmp/kafka-logs") ? "/tmp/kafka-logs" : "/tmp/kraft-combined-logs")
    } else if (effective("log.dirs") == "" && effective("log.dir") == "") {
        if (!has_file || mounted ~ /bitnami/) all["log.dirs"] = default_log_dir("/tmp/kafka-logs")
        else if (is_directory(VOLUME "/kafka-logs")) warn_of_log_dir("/tmp/kafka-logs", "server.properties has no log.dirs")
    }
}

# ---- TLS: the variables name files in /etc/kafka/secrets ----

# apache/kafka reads these variables only where it sees that they are needed; then they must be right, and win over
# KAFKA_SSL_KEYSTORE_LOCATION and the like. Elsewhere they only fill gaps.
function set_location(store, is_needed,  file, name) {
    file = take("ssl." store ".filename")
    name = "ssl." store ".location"
    if (file != "" && (is_needed || effective(name) == "")) all[name] = "/etc/kafka/secrets/" file
}

function set_password(store, is_needed,  file, name, line, status) {
    file = take("ssl." store ".credentials")
    name = "ssl." store ".password"
    if (file == "" || (!is_needed && effective(name) != "")) return

    file = "/etc/kafka/secrets/" file
    status = (getline line < file)
    close(file) # one file often serves for all passwords
    sub(/\r$/, "", line)
    sub(/^\357\273\277/, "", line)
    if (status >= 0) {
        all[name] = line
    } else if (is_needed) {
        refuse(file " cannot be read")
    }
}

function set_stores(  has_tls, checks_clients) {
    has_tls = value("advertised.listeners") ~ /SSL:\/\//
    checks_clients = has_tls && value("ssl.client.auth") ~ /required|requested/
    set_location("keystore", has_tls)
    set_password("keystore", has_tls)
    set_password("key", has_tls)
    set_location("truststore", checks_clients)
    set_password("truststore", checks_clients)
}

# ---- listeners ----

# Splits "NAME://host:port,…" into names and ports; returns how many there are.
function split_listeners(list, names, ports,  items, n, i) {
    gsub(/[ \t\r\n\\]/, "", list)
    n = split(list, items, ",")
    for (i = 1; i <= n; i++) {
        names[i] = ports[i] = items[i]
        sub(/:.*/, "", names[i])
        sub(/.*:/, "", ports[i])
    }
    return n
}

# The port of the listener with that name; "" if there is none.
function port_of(name,  names, ports, i) {
    for (i = split_listeners(effective("listeners"), names, ports); i > 0; i--)
        if (toupper(names[i]) == toupper(name)) return ports[i]
    return ""
}

# The advertised ports, on every interface.
function listen_as_advertised(  names, ports, n, i) {
    n = split_listeners(value("advertised.listeners"), names, ports)
    all["listeners"] = ""
    for (i = 1; i <= n; i++) append("listeners", names[i] "://0.0.0.0:" ports[i])
}

# Nobody needs to advertise a controller's listener, so it is missing from those made by listen_as_advertised.
function add_controller_listener(  name, voters, port, i) {
    name = effective("controller.listener.names")
    sub(/,.*/, "", name)
    if (effective("process.roles") !~ /controller/ || name == "" || port_of(name) != "") return

    for (i = split(effective("controller.quorum.voters"), voters, / *, */); i > 0; i--)
        if (index(voters[i], effective("node.id") "@") == 1) port = voters[i]
    sub(/.*:/, "", port)
    if (port != "") append("listeners", name "://0.0.0.0:" port)
}

# The health port also serves metrics, with the names of topics and groups. So other machines reach it only if they may read
# everything anyway: through a listener on all interfaces that has neither TLS, logins nor ACLs.
function health_host(  items, name, protocols, i) {
    if (effective("authorizer.class.name") != "") return "localhost"

    protocols = "," effective("listener.security.protocol.map") ","
    gsub(/[ \t\r\n\\]/, "", protocols)
    if (protocols == ",,") protocols = ",PLAINTEXT:PLAINTEXT,"
    for (i = split(effective("listeners"), items, / *, */); i > 0; i--) {
        name = items[i]
        if (index(name, effective("controller.listener.names") "://") == 1) continue
        if (sub(/:\/\/(0\.0\.0\.0)?:[0-9]+$/, "", name) && index(protocols, "," name ":PLAINTEXT,")) return "0.0.0.0"
    }
    return "localhost"
}

# ---- a single node ----

# A name is taken for a protocol only if it says so: a listener called SECURE must not become a plain one.
function map_protocols(  names, ports, n, i) {
    n = split_listeners(value("listeners"), names, ports)
    for (i = 1; i <= n; i++)
        if (match(names[i], /^(SASL_PLAINTEXT|SASL_SSL|PLAINTEXT|SSL)/))
            append("listener.security.protocol.map", names[i] ":" substr(names[i], 1, RLENGTH))
}

# With only PLAINTEXT://host:19092 advertised, that port may be published as it is, or lead to the image's 9092. Serve both.
function serve_default_port(  names, ports, address) {
    if (split_listeners(value("advertised.listeners"), names, ports) != 1 || names[1] != "PLAINTEXT" || ports[1] == 9092) return
    address = substr(value("advertised.listeners"), index(value("advertised.listeners"), "://"))
    append("listeners", "PLAINTEXT_9092://:9092")
    append("advertised.listeners", "PLAINTEXT_9092" address)
    if (value("listener.security.protocol.map") != "") append("listener.security.protocol.map", "PLAINTEXT_9092:PLAINTEXT")
}

function stand_alone(  port) {
    standard("node.id", value("broker.id") == "" ? 1 : value("broker.id"))
    delete all["broker.id"]
    all["process.roles"] = "broker,controller"
    standard("listeners", "PLAINTEXT://:9092")
    if (port_of("PLAINTEXT") != "") standard("advertised.listeners", "PLAINTEXT://localhost:" port_of("PLAINTEXT"))

    port = port_of("CONTROLLER")
    if (port == "") {
        for (port = 29093; value("listeners") ~ (":" port); port++) continue
        append("listeners", "CONTROLLER://localhost:" port)
    }
    all["controller.listener.names"] = "CONTROLLER"
    all["controller.quorum.voters"] = all["node.id"] "@localhost:" port
    if (value("listener.security.protocol.map") == "") map_protocols()
    if (value("listener.security.protocol.map") !~ /(^|[, ])CONTROLLER:/) append("listener.security.protocol.map", "CONTROLLER:PLAINTEXT")
    replicate_state_once()
}

# As in the sample settings of Apache Kafka.
function replicate_state_once() {
    standard("offsets.topic.replication.factor", 1)
    standard("transaction.state.log.replication.factor", 1)
    standard("transaction.state.log.min.isr", 1)
    standard("share.coordinator.state.topic.replication.factor", 1)
    standard("share.coordinator.state.topic.min.isr", 1)
}

# ---- output ----

# A value is in the syntax of a properties file, so a line that ends with a backslash continues. Other line breaks, as in a PEM
# text, belong to the value.
function print_property(name, text,  lines, n, i, continues) {
    n = split(text, lines, /\r?\n/)
    printf "%s=", name
    for (i = 1; i <= n; i++) {
        continues = match(lines[i], /\\+$/) && RLENGTH % 2
        printf "%s%s", lines[i], (continues ? "\n" : i < n ? "\\n" : "")
    }
    print ""
}

BEGIN {
    VOLUME = "/var/lib/kafka/data"
    read_variables()
    read_file(mounted)
    needs_default_file = !has_file && !has_variables() && !is_bitnami
    if (needs_default_file) use_default_file()
    is_dir_from_bitnami = "log.dirs" in from_bitnami || (value("log.dirs") == "" && ("log.dir" in from_bitnami || (has_file && mounted ~ /bitnami/)))
    set_log_dirs(needs_default_file)
    if (is_dir_from_bitnami) check_bitnami_log_dir()
    set_stores()

    is_alone = !has_file && value("process.roles") == ""
    if (value("listeners") == "" && value("advertised.listeners") != "") {
        listen_as_advertised()
        add_controller_listener()
        if (is_alone) serve_default_port()
    }
    if (is_alone) stand_alone()
    if (is_written_for_bitnami() && !has_file) add_bitnami_settings()
    if (!("ottla.http.listeners" in in_file)) standard("ottla.http.listeners", "HTTP://" health_host() ":" health_port)

    if (wanted == "format-options") print_format_options()
    else for (name in all) print_property(name, all[name])
    exit failed
}
