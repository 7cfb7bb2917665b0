// What users of pgjdbc do. ../drivers_cases.py has the tables, and explains the arguments.

import java.io.StringReader;
import java.io.StringWriter;
import java.math.BigDecimal;
import java.sql.*;
import java.time.*;
import java.util.*;
import org.postgresql.PGConnection;
import org.postgresql.util.PSQLException;

public class Application {
    static final String FIELDS = "flag, small, large, single, wide, word, raw, price, id, born, clock, seen, wall, list";
    static final String ENDLESS = "select pg_sleep(1000)";
    static final UUID ID = UUID.fromString("123e4567-e89b-12d3-a456-426614174000");
    static final OffsetDateTime NOON = OffsetDateTime.parse("2024-02-29T12:00:00.250Z");

    interface Action {
        void run() throws Exception;
    }

    static void equal(Object got, Object wanted) {
        if (!Objects.deepEquals(got, wanted))
            throw new AssertionError("got " + got + ", wanted " + wanted);
    }

    static SQLException fails(String state, Action action) throws Exception {
        try {
            action.run();
        } catch (SQLException e) {
            if (!state.equals(e.getSQLState()))
                throw e;
            return e;
        }
        throw new AssertionError("no error, wanted " + state);
    }

    /** These columns of all rows, as "a b, c d". */
    static String text(ResultSet rows, String... columns) throws SQLException {
        var lines = new StringJoiner(", ");
        while (rows.next()) {
            var line = new StringJoiner(" ");
            for (var column : columns)
                line.add(rows.getString(column));
            lines.add(line.toString());
        }
        return lines.toString();
    }

    static String events(Connection c, String condition) throws SQLException {
        return text(c.createStatement().executeQuery("select n from events where " + condition + " order by n"), "n");
    }

    /** From a statement's sixth run on, the driver asks for binary forms. */
    static void types(Connection c) throws SQLException {
        var insert = c.prepareStatement("insert into typed (" + FIELDS + ") values (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?::jsonb)");
        var select = c.prepareStatement("select " + FIELDS + " from typed where small = ?");
        for (int n = 0; n < 7; n++) {
            Object[] values = {true, n, Long.MAX_VALUE, 0.1f, -2.5, "é'", new byte[] {0, -1}, new BigDecimal("-12.50"), ID,
                               NOON.toLocalDate(), LocalTime.of(1, 0, 0, 1000), NOON, NOON.toLocalDateTime(), "[\"a\"]"};
            for (int i = 0; i < values.length; i++)
                insert.setObject(i + 1, values[i]);
            equal(insert.executeUpdate(), 1);

            select.setInt(1, n);
            var row = select.executeQuery();
            row.next();
            for (int i = 0; i < values.length - 1; i++)
                equal(i < 9 ? row.getObject(i + 1) : row.getObject(i + 1, values[i].getClass()), values[i]);
            equal(row.getObject("list").toString(), "[\"a\"]");
        }
    }

    static void parameters(Connection c) throws SQLException {
        var query = c.prepareStatement("select id, array[id, customer] as pair from orders where id = any(?) and _timestamp >= ? "
                                       + "and _timestamp::date > ? and (? is null or country = ?) and tags ?? ? order by id limit ?");
        query.setArray(1, c.createArrayOf("bigint", new Long[] {9L, 5L, 4L, 3L}));
        query.setTimestamp(2, Timestamp.from(NOON.toInstant()));
        query.setDate(3, java.sql.Date.valueOf("2024-01-01"));
        query.setNull(4, Types.VARCHAR);
        query.setNull(5, Types.VARCHAR);
        query.setString(6, "gift");
        query.setShort(7, (short) 2);
        equal(text(query.executeQuery(), "id"), "3, 5");
        var rows = query.executeQuery();
        rows.next();
        equal(rows.getArray("pair").getArray(), new Long[] {3L, 21L});

        equal(text(c.createStatement().executeQuery("select {fn ucase('a')} a, {d '2024-02-29'} + 1 d"), "a", "d"), "A 2024-03-01");
    }

    static void metadata(Connection c) throws SQLException {
        var described = c.prepareStatement("select price from typed where seen > ? and word like ?");
        equal(described.getParameterMetaData().getParameterTypeName(1), "timestamptz");
        var result = described.getMetaData();
        equal(List.of(result.getColumnTypeName(1), result.getPrecision(1), result.getScale(1), result.isAutoIncrement(1)),
              List.of("numeric", 9, 2, false));

        var m = c.getMetaData();
        equal(List.of(m.getDatabaseMajorVersion(), m.getMaxColumnNameLength(), c.getSchema(), c.isValid(60)), List.of(15, 63, "public", true));
        equal(c.getTransactionIsolation(), Connection.TRANSACTION_READ_COMMITTED);
        equal(m.getDefaultTransactionIsolation(), Connection.TRANSACTION_READ_COMMITTED);
        equal(text(m.getCatalogs(), "TABLE_CAT").contains("ottla"), true);
        equal(text(m.getSchemas(null, "%l%t"), "TABLE_SCHEM"), "latest");
        equal(text(m.getTables(null, "public", "%", new String[] {"TABLE"}), "TABLE_NAME"), "Odd-Names, customers, events, orders, typed");
        equal(text(m.getColumns(null, "public", "typed", "%e"), "COLUMN_NAME", "TYPE_NAME", "COLUMN_SIZE", "ORDINAL_POSITION"),
              "large int8 19 3, single float4 8 4, wide float8 17 5, price numeric 9 8, _value text 2147483647 19");
        equal(text(m.getTablePrivileges(null, "public", "orders"), "PRIVILEGE").contains("SELECT"), true);
        equal(text(m.getColumnPrivileges(null, "public", "orders", "id"), "PRIVILEGE").contains("SELECT"), true);
        equal(text(m.getTypeInfo(), "TYPE_NAME").contains("jsonb"), true);
        equal(text(m.getFunctions(null, "pg_catalog", "initcap"), "FUNCTION_NAME"), "initcap");
        equal(text(m.getFunctionColumns(null, "pg_catalog", "initcap", null), "TYPE_NAME"), "text, text");
        equal(m.getSQLKeywords().contains("ilike"), true);

        for (var none : List.of(m.getPrimaryKeys(null, "public", "orders"), m.getImportedKeys(null, "public", "orders"),
                                m.getExportedKeys(null, "public", "orders"), m.getIndexInfo(null, "public", "orders", false, true),
                                m.getBestRowIdentifier(null, "public", "orders", 0, true), m.getProcedures(null, "public", "%"),
                                m.getProcedureColumns(null, "public", "%", "%"), m.getUDTs(null, "public", "none", null)))
            equal(none.next(), false);
        c.setClientInfo("ApplicationName", "report");
        equal(c.getClientInfo("ApplicationName"), "report");
    }

    static void fetchSize(Connection c) throws SQLException {
        c.setAutoCommit(false);
        var statement = c.createStatement();
        statement.setFetchSize(7);
        int count = 0;
        for (var rows = statement.executeQuery("select * from orders"); rows.next(); count++)
            if (count % 50 == 0)
                equal(events(c, "n = 0"), "0");
        equal(count, 120);

        statement.setMaxRows(2);
        equal(text(statement.executeQuery("select id from orders order by id"), "id"), "0, 1");
        c.setAutoCommit(true);
    }

    static void batches(Connection c) throws Exception {
        var insert = c.prepareStatement("insert into events (n, name) values (?, ?)");
        for (int n = 1; n <= 7; n++) {
            insert.setInt(1, n);
            insert.setString(2, "batch");
            insert.addBatch();
        }
        equal(insert.executeBatch().length, 7);

        var statement = c.createStatement();
        statement.addBatch("insert into events (n, name) values (8, 'batch')");
        statement.addBatch("insert into events (n) values ('x')");
        fails("22P02", statement::executeBatch);
        equal(events(c, "name = 'batch'"), "1, 2, 3, 4, 5, 6, 7");

        var copier = c.unwrap(PGConnection.class).getCopyAPI();
        equal(copier.copyIn("copy events (n, name) from stdin (format csv)", new StringReader("10,\"a,b\"\n11,\n")), 2L);
        var out = new StringWriter();
        copier.copyOut("copy (select n, name from events where n >= 10 order by n) to stdout", out);
        equal(out.toString(), "10\ta,b\n11\t\\N\n");
    }

    static void transactions(Connection c) throws Exception {
        var statement = c.createStatement();
        c.setAutoCommit(false);
        statement.execute("insert into events (n) values (20)");
        var savepoint = c.setSavepoint();
        statement.execute("insert into events (n) values (21)");
        var error = (PSQLException) fails("42703", () -> statement.execute("select nothing from orders"));
        equal(error.getServerErrorMessage().getPosition(), 8);
        fails("25P02", () -> statement.execute("select 1"));
        c.rollback(savepoint);
        c.commit();

        c.setReadOnly(true);
        equal(events(c, "n >= 20"), "20");
        fails("25006", () -> statement.execute("insert into events (n) values (22)"));
        c.rollback();
        c.setReadOnly(false);
        c.setAutoCommit(true);
    }

    static void cancel(Connection c) throws Exception {
        var statement = c.createStatement();
        statement.setQueryTimeout(1);
        fails("57014", () -> statement.execute(ENDLESS));
        equal(events(c, "n = 0"), "0");
    }

    static void login(String port, String authority) throws Exception {
        var address = "jdbc:postgresql://127.0.0.1:" + port + "/ottla?sslmode=verify-full&sslrootcert=" + authority;
        try (var c = DriverManager.getConnection(address, "alice", "secret")) {
            System.out.println(text(c.createStatement().executeQuery("select current_user"), "current_user"));
        }
        fails("28P01", () -> DriverManager.getConnection(address, "alice", "wrong"));
    }

    public static void main(String[] arguments) throws Exception {
        if (arguments.length > 1) {
            login(arguments[0], arguments[1]);
            return;
        }

        TimeZone.setDefault(TimeZone.getTimeZone("Europe/Oslo"));
        var address = "jdbc:postgresql://127.0.0.1:" + arguments[0] + "/ottla?user=ottla";
        try (var c = DriverManager.getConnection(address + "&reWriteBatchedInserts=true&targetServerType=primary")) {
            types(c);
            parameters(c);
            metadata(c);
            fetchSize(c);
            batches(c);
            transactions(c);
            cancel(c);
        }
        for (var option : List.of("preferQueryMode=simple", "prepareThreshold=-1", "autosave=always&currentSchema=public")) {
            try (var c = DriverManager.getConnection(address + "&" + option)) {
                c.setAutoCommit(false);
                parameters(c);
            }
        }
        System.out.println("done");
    }
}
