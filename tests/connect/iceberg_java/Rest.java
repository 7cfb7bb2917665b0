package org.apache.iceberg.rest;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.catalog.Namespace;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.jdbc.JdbcCatalog;
import org.apache.iceberg.rest.requests.CreateNamespaceRequest;
import org.apache.iceberg.rest.requests.CreateTableRequest;
import org.apache.iceberg.rest.requests.UpdateTableRequest;
import org.apache.iceberg.rest.responses.ConfigResponse;
import org.apache.iceberg.rest.responses.ErrorResponse;

/**
 * Both ends of Iceberg's REST protocol, by its Java library.
 *
 * <p>"serve PORT FOLDER" puts the library's handlers and its JDBC catalog on loopback; its own server listens on every address.
 * "list URI CREDENTIAL" logs in once, and prints the tables of the namespace that each line of its input names.
 */
public final class Rest {
    private static final Map<String, Integer> STATUSES = Map.of("NoSuchTableException", 404, "NoSuchNamespaceException", 404,
        "AlreadyExistsException", 409, "CommitFailedException", 409, "IllegalArgumentException", 400, "ValidationException", 400);

    private static <T> T read(HttpExchange exchange, Class<T> type) throws IOException {
        return RESTObjectMapper.mapper().readValue(exchange.getRequestBody(), type);
    }

    private static Object route(JdbcCatalog catalog, HttpExchange exchange) throws IOException {
        String[] parts = exchange.getRequestURI().getPath().substring("/v1/".length()).split("/");
        if (parts[0].equals("config")) return ConfigResponse.builder().build();
        if (parts.length == 1) return CatalogHandlers.createNamespace(catalog, read(exchange, CreateNamespaceRequest.class));

        Namespace namespace = Namespace.of(parts[1]);
        if (parts.length == 2) return CatalogHandlers.loadNamespace(catalog, namespace);
        if (parts.length == 3) return CatalogHandlers.createTable(catalog, namespace, read(exchange, CreateTableRequest.class));

        TableIdentifier table = TableIdentifier.of(namespace, parts[3]);
        if (exchange.getRequestMethod().equals("GET")) return CatalogHandlers.loadTable(catalog, table, RESTCatalogProperties.SnapshotMode.ALL);
        return CatalogHandlers.updateTable(catalog, table, read(exchange, UpdateTableRequest.class));
    }

    private static void answer(JdbcCatalog catalog, HttpExchange exchange) throws IOException {
        int status = 200;
        Object response;
        try {
            response = route(catalog, exchange);
        } catch (RuntimeException | IOException e) {
            String type = e.getClass().getSimpleName();
            status = STATUSES.getOrDefault(type, 500);
            response = ErrorResponse.builder().responseCode(status).withType(type).withMessage(e.getMessage()).build();
        }

        byte[] body = RESTObjectMapper.mapper().writeValueAsBytes(response);
        exchange.sendResponseHeaders(status, body.length);
        exchange.getResponseBody().write(body);
        exchange.close();
    }

    private static void serve(int port, String folder) throws IOException {
        JdbcCatalog catalog = new JdbcCatalog();
        catalog.setConf(new Configuration());
        catalog.initialize("outside", Map.of("uri", "jdbc:sqlite:" + folder + "/catalog.db", "warehouse", "file://" + folder));

        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        server.createContext("/v1/", exchange -> answer(catalog, exchange));
        server.start();
        System.out.println("ready");
    }

    private static void list(String uri, String credential) throws IOException {
        try (RESTCatalog catalog = new RESTCatalog()) {
            catalog.setConf(new Configuration());
            catalog.initialize("ottla", Map.of("uri", uri, "credential", credential));

            BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
            for (String line; (line = lines.readLine()) != null;) System.out.println(catalog.listTables(Namespace.of(line)));
        }
    }

    public static void main(String[] words) throws IOException {
        if (words[0].equals("serve")) serve(Integer.parseInt(words[1]), words[2]);
        else list(words[1], words[2]);
    }
}
