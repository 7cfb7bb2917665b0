// What users of pgx do. ../drivers_cases.py has the tables, and explains the arguments.
package main

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	_ "github.com/jackc/pgx/v5/stdlib"
)

const (
	fields  = "flag, small, large, single, wide, word, raw, price, id, born, clock, seen, wall, list"
	id      = "123e4567-e89b-12d3-a456-426614174000"
	endless = "select pg_sleep(1000)"
)

var (
	ctx  = context.Background()
	noon = time.Date(2024, 2, 29, 12, 0, 0, 250e6, time.UTC)
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func equal(got any, wanted string) {
	if fmt.Sprint(got) != wanted {
		panic(fmt.Sprintf("got %v, wanted %s", got, wanted))
	}
}

func failure(err error) *pgconn.PgError {
	var found *pgconn.PgError
	if !errors.As(err, &found) {
		panic(fmt.Sprintf("got %v, wanted an error of the server", err))
	}
	return found
}

func column[T any](c *pgx.Conn, query string, arguments ...any) []T {
	return must(pgx.CollectRows(must(c.Query(ctx, query, arguments...)), pgx.RowTo[T]))
}

// The first two modes use binary forms, and the others text.
func types(c *pgx.Conn) {
	modes := []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeDescribeExec, pgx.QueryExecModeExec,
		pgx.QueryExecModeSimpleProtocol}
	for i, mode := range modes {
		must(c.Exec(ctx, "insert into typed ("+fields+") values ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)", mode,
			true, i, int64(1)<<62, float32(0.1), -2.5, "é'", []byte{0, 255}, "-12.50", id, noon, "01:00:00.000001", noon, noon, `["a"]`))

		var row struct {
			flag        bool
			small       int32
			large       int64
			single      float32
			wide        float64
			word, price string
			raw         []byte
			id          pgtype.UUID
			clock       pgtype.Time
			list        []string
		}
		var born, seen, wall time.Time
		check(c.QueryRow(ctx, "select "+fields+" from typed where small = $1", mode, i).Scan(&row.flag, &row.small, &row.large,
			&row.single, &row.wide, &row.word, &row.raw, &row.price, &row.id, &born, &row.clock, &seen, &wall, &row.list))
		equal([]any{row.flag, row.large, row.single, row.wide, row.word, row.raw, row.price, row.id, row.clock.Microseconds, row.list},
			"[true 4611686018427387904 0.1 -2.5 é' [0 255] -12.50 "+id+" 3600000001 [a]]")
		equal([]any{born.Format(time.DateOnly), seen.Equal(noon), wall.Equal(noon)}, "[2024-02-29 true true]")

		equal(column[int](c, "select id from orders where id = any($1) order by id limit $2", mode, []int64{5, 3, 9}, 2), "[3 5]")
		equal(column[time.Duration](c, "select $1::interval * 2", mode, 90*time.Second), "[3m0s]")
		equal(column[[]string](c, "select array_agg(country order by id) from orders where id < $1", mode, 2), "[[NO JP]]")
		equal(column[map[string]any](c, "select address from orders where id = $1", mode, 2), "[map[city:city 2 geo:[1 -1] zip:1002]]")
	}
}

func batches(c *pgx.Conn) {
	batch := &pgx.Batch{}
	for n := 1; n <= 3; n++ {
		batch.Queue("insert into events (n, name) values ($1, $2)", n, "batch")
	}
	batch.Queue("select sum(n) from events").QueryRow(func(row pgx.Row) error {
		var sum int
		check(row.Scan(&sum))
		equal(sum, "6")
		return nil
	})
	check(c.SendBatch(ctx, batch).Close())

	batch = &pgx.Batch{}
	batch.Queue("insert into events (n, name) values ($1, $2)", 4, "batch")
	batch.Queue("select 1 / (id - $1) from orders", 5)
	equal(failure(c.SendBatch(ctx, batch).Close()).Code, "22012")
	equal(column[int](c, "select n from events where name = 'batch' order by n"), "[1 2 3]")
}

func copies(c *pgx.Conn) {
	rows := pgx.CopyFromRows([][]any{{10, "a\tb"}, {11, nil}})
	equal(must(c.CopyFrom(ctx, pgx.Identifier{"events"}, []string{"n", "name"}, rows)), "2")

	var out bytes.Buffer
	must(c.PgConn().CopyTo(ctx, &out, "copy (select n, name from events where n >= 10 order by n) to stdout"))
	equal(out.String(), "10\ta\\tb\n11\t\\N\n")
}

func transactions(c *pgx.Conn) {
	outer := must(c.Begin(ctx))
	must(outer.Exec(ctx, "insert into events (n) values (20)"))
	inner := must(outer.Begin(ctx))
	must(inner.Exec(ctx, "insert into events (n) values (21)"))
	check(inner.Rollback(ctx))
	check(outer.Commit(ctx))
	equal(column[int](c, "select n from events where n >= 20"), "[20]")

	reading := must(c.BeginTx(ctx, pgx.TxOptions{IsoLevel: pgx.ReadCommitted, AccessMode: pgx.ReadOnly}))
	_, err := reading.Exec(ctx, "insert into events (n) values (22)")
	equal(failure(err).Code, "25006")
	equal(reading.Commit(ctx), pgx.ErrTxCommitRollback.Error())
}

// A column of plain JSON takes a fraction among its integers. PostgreSQL's int8 does not.
func fractions(c *pgx.Conn) {
	if os.Getenv("POSTGRES") != "" {
		return
	}
	must(c.Exec(ctx, "insert into events (n) values ($1)", -19.99))
	equal(column[string](c, "select min(n)::text from events"), "[-19.99]")
}

func failures(c *pgx.Conn) {
	_, err := c.Exec(ctx, "select nothing from orders where id = $1", 1)
	equal([]any{failure(err).Code, failure(err).Position}, "[42703 8]")

	ended := make(chan error)
	go func() {
		_, err := c.Exec(ctx, endless)
		ended <- err
	}()
	for err = nil; err == nil; { // a request that comes before the statement does nothing
		select {
		case err = <-ended:
		case <-time.After(200 * time.Millisecond):
			check(c.PgConn().CancelRequest(ctx))
		}
	}
	equal(failure(err).Code, "57014")
	check(c.Ping(ctx))
}

func standardLibrary(address string) {
	db := must(sql.Open("pgx", address))
	rows := must(db.Query("select id, amount, paid, _timestamp from orders where country = $1", "NO"))
	var names []string
	for _, kind := range must(rows.ColumnTypes()) {
		names = append(names, kind.DatabaseTypeName())
	}
	equal(strings.Join(names, " "), "INT8 FLOAT8 BOOL TIMESTAMPTZ")
	check(rows.Close())

	var amount sql.NullFloat64
	check(must(db.Prepare("select amount from orders where id = $1")).QueryRow(16).Scan(&amount))
	equal(amount.Valid, "false")
	check(db.Close())
}

func login(port, authority string) {
	rest := "@127.0.0.1:" + port + "/ottla?sslmode=verify-full&sslrootcert=" + authority
	fmt.Println(column[string](must(pgx.Connect(ctx, "postgres://alice:secret"+rest)), "select current_user")[0])
	_, err := pgx.Connect(ctx, "postgres://alice:wrong"+rest)
	equal(failure(err).Code, "28P01")
}

func main() {
	if len(os.Args) > 2 {
		login(os.Args[1], os.Args[2])
		return
	}

	address := "postgres://ottla@127.0.0.1:" + os.Args[1] + "/ottla"
	c := must(pgx.Connect(ctx, address+"?target_session_attrs=read-write"))
	for _, story := range []func(*pgx.Conn){types, batches, copies, transactions, fractions, failures} {
		story(c)
	}
	check(c.Close(ctx))
	standardLibrary(address)
	fmt.Println("done")
}
