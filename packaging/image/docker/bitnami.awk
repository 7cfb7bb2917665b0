# A part of settings.awk, for compose files that were written for Bitnami's image. That takes settings from KAFKA_CFG_*, and makes those
# of logins and TLS from variables of its own. Its default passwords are public, so they are not made here.
# `bitnami` has those variables, by the names that settings.awk has given them: client.users for KAFKA_CLIENT_USERS.

function is_bitnami_variable(name) {
    sub(/\.file$/, "", name)
    return name ~ /^(client|inter\.broker|controller)\.(user|password)s?$|^tls\.|^certificate\.password$|^client\.listener\.name$/ ||
           name ~ /^(enable\.kraft|(kraft\.)?cluster\.id|initial\.controllers)$|\.command$/
}

# NAME_FILE names a file with the value, as for Docker's secrets.
function bitnami_value(name) { return (name ".file") in bitnami ? text_of_file(bitnami[name ".file"]) : name in bitnami ? bitnami[name] : "" }

function text_of_file(path,  line, text, status) {
    while ((status = (getline line < path)) > 0) text = text (text == "" ? "" : "\n") line
    close(path)
    if (status < 0) refuse(path " cannot be read")
    return text
}

function set_from_command(name,  command, line) {
    command = bitnami_value(name ".command")
    if (command != "" && (command | getline line) > 0) all[name] = line
}

# Returns whether there are any. KAFKA_A counts more than KAFKA_CFG_A. `from_bitnami` gets the settings that are taken.
function take_bitnami_variables(  name, given, key, has_any) {
    for (name in all) given[name] = all[name]
    for (name in given) {
        if (name !~ /^cfg\./) continue
        has_any = 1
        delete all[name]

        key = substr(name, 5)
        sub(/\.sasl\.ssl\./, ".sasl_ssl.", key) # a listener's name
        sub(/\.sasl\.plaintext\./, ".sasl_plaintext.", key)
        if (key in given) continue

        from_bitnami[key] = 1
        if (key !~ /^zookeeper\./) all[key] = given[name]
    }
    if (!has_any) return 0

    for (name in given)
        if (is_bitnami_variable(name)) bitnami[name] = take(name)
    set_from_command("node.id")
    set_from_command("broker.id")
    set_from_command("controller.quorum.voters")
    return 1
}

# A stray KAFKA_CFG_ variable in a file for another image must not bring Bitnami's defaults, such as one replica for offsets.
function is_written_for_bitnami() { return "process.roles" in from_bitnami || "listeners" in from_bitnami || "zookeeper.connect" in from_bitnami }

# Earlier versions of this image ignored Bitnami's variables and files, and had the data in the volume.
function check_bitnami_log_dir(  named) {
    named = effective("log.dirs") != "" ? effective("log.dirs") : effective("log.dir") != "" ? effective("log.dir") : "/tmp/kafka-logs"
    sub(/ *,.*/, "", named)
    if (!is_file(named "/meta.properties") && is_file(VOLUME "/kafka-logs/meta.properties"))
        refuse_other_data(VOLUME "/kafka-logs", named)
}

# ---- TLS ----

function certificate_path(file,  path) {
    path = "/bitnami/kafka/config/certs/" file
    return is_file(path) ? path : "/opt/bitnami/kafka/config/certs/" file
}

function set_bitnami_stores(  is_pem, truststore, password) {
    standard("ssl.client.auth", bitnami_value("tls.client.auth") == "" ? "required" : bitnami_value("tls.client.auth"))
    if (effective("ssl.keystore.location") != "" || effective("ssl.keystore.key") != "") return

    is_pem = toupper(bitnami_value("tls.type")) == "PEM"
    password = bitnami_value("certificate.password")
    truststore = "tls.truststore.file" in bitnami ? bitnami["tls.truststore.file"] : certificate_path("kafka.truststore." (is_pem ? "pem" : "jks"))
    standard("ssl.truststore.location", truststore)
    if (password != "") standard("ssl.key.password", password)

    if (is_pem) {
        all["ssl.keystore.type"] = all["ssl.truststore.type"] = "PEM"
        all["ssl.keystore.key"] = text_of_file(certificate_path("kafka.keystore.key"))
        all["ssl.keystore.certificate.chain"] = text_of_file(certificate_path("kafka.keystore.pem"))
    } else {
        all["ssl.keystore.location"] = certificate_path("kafka.keystore.jks")
        if (password != "") standard("ssl.keystore.password", password)
        if (password != "") standard("ssl.truststore.password", password)
    }
}

# ---- logins ----

# Adds the users of client.users or inter.broker.user, with their passwords.
function add_users(passwords, users_variable, passwords_variable,  names, secrets, n) {
    n = split(bitnami_value(users_variable), names, /[,; ]+/)
    if (split(bitnami_value(passwords_variable), secrets, users_variable ~ /s$/ ? "[,; ]+" : "\n") != n) {
        gsub(/\./, "_", passwords_variable)
        refuse("KAFKA_" toupper(passwords_variable) " must have one password for each user")
    }
    for (; n > 0; n--) passwords[names[n]] = secrets[n]
}

# role: inter.broker or controller if nodes log in there; otherwise "".
function set_logins(listener, mechanism, role,  passwords, user, text) {
    if (role != "controller") add_users(passwords, "client.users", "client.passwords")
    if (role != "") add_users(passwords, role ".user", role ".password")
    if (role != "" && bitnami_value(role ".user") != "")
        text = " username=\"" bitnami_value(role ".user") "\" password=\"" bitnami_value(role ".password") "\""

    for (user in passwords) {
        if (mechanism == "PLAIN") text = text " user_" user "=\"" passwords[user] "\""
        else scram_users[mechanism "=[name=" user ",password=" passwords[user] "]"] = 1
    }
    if (mechanism == "PLAIN" && text == "") return # the node then says that the listener has no users

    text = (mechanism == "PLAIN" ? "plain.PlainLoginModule" : "scram.ScramLoginModule") " required" text ";"
    standard("listener.name." listener "." tolower(mechanism) ".sasl.jaas.config", "org.apache.kafka.common.security." text)
}

function set_bitnami_logins(listener,  role, enabled, mechanisms, i) {
    standard("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
    if (listener == tolower(effective("inter.broker.listener.name"))) role = "inter.broker"
    if (index("," tolower(effective("controller.listener.names")) ",", "," listener ",")) {
        role = "controller"
        if (effective("sasl.mechanism.controller.protocol") != "")
            standard("listener.name." listener ".sasl.enabled.mechanisms", effective("sasl.mechanism.controller.protocol"))
    }

    enabled = effective("listener.name." listener ".sasl.enabled.mechanisms")
    for (i = split(enabled == "" ? effective("sasl.enabled.mechanisms") : enabled, mechanisms, / *, */); i > 0; i--)
        if (mechanisms[i] ~ /^(PLAIN|SCRAM-.*)$/) set_logins(listener, mechanisms[i], role)
}

# ---- all that Bitnami's image adds ----

function protocol_of(listener,  protocols) {
    protocols = "," toupper(effective("listener.security.protocol.map")) ","
    gsub(/[ \t\r\n\\]/, "", protocols)
    return sub(".*," toupper(listener) ":", "", protocols) ? substr(protocols, 1, index(protocols, ",") - 1) : toupper(listener)
}

function add_bitnami_settings(  names, ports, i, listener, client_auth) {
    replicate_state_once()

    # A broker does not listen for controllers, but logs in with that listener's settings.
    for (i = split_listeners(effective("listeners") "," effective("controller.listener.names"), names, ports); i > 0; i--) {
        listener = tolower(names[i])
        if (protocol_of(listener) ~ /^SASL_/) set_bitnami_logins(listener)
        if (protocol_of(listener) !~ /SSL$/) continue

        set_bitnami_stores()
        client_auth = "tls." listener ".client.auth"
        gsub(/_/, ".", client_auth)
        if (client_auth in bitnami) standard("listener.name." listener ".ssl.client.auth", bitnami[client_auth])
    }
}

# One on each line, for `ottla storage format`.
function print_format_options(  user) {
    for (user in scram_users) print "--add-scram=" user
    if (bitnami_value("initial.controllers") != "" && effective("process.roles") ~ /controller/)
        print "--initial-controllers=" bitnami_value("initial.controllers")
}
