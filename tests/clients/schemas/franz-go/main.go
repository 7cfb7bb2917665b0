// franz-go's package sr, which has no codecs: it tours the API, and frames JSON as cases.py describes.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

type Order struct {
	ID       int `json:"id"`
	Customer any `json:"customer"`
}

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func equal(got any, wanted any) {
	if fmt.Sprint(got) != fmt.Sprint(wanted) {
		log.Panicf("got %v, wanted %v", got, wanted)
	}
}

func code(_ any, err error) int {
	var refusal *sr.ResponseError
	if !errors.As(err, &refusal) {
		log.Panicf("not a refusal: %v", err)
	}
	return refusal.ErrorCode
}

func readWhatPythonRegistered(cl *sr.Client) {
	equal(len(must(cl.SupportedTypes(ctx))), 3)
	equal(len(must(cl.AllSchemas(ctx))), len(must(cl.Subjects(ctx))))
	for _, subject := range []string{"avro-value", "json-value", "protobuf-value"} {
		latest := must(cl.SchemaByVersion(ctx, subject, -1))
		equal(must(cl.LookupSchema(ctx, subject, must(cl.SchemaByID(ctx, latest.ID)))).ID, latest.ID)
		equal(must(cl.SchemaTextByID(ctx, latest.ID)), latest.Schema.Schema)
		equal(must(cl.SchemaTextByVersion(ctx, subject, 1)), latest.Schema.Schema)
		equal(must(cl.SchemaByGUID(ctx, latest.GUID)).Schema.Schema, latest.Schema.Schema)
		equal(must(cl.SchemaIDsByGUID(ctx, latest.GUID))[0].ID, latest.ID)
		equal(must(cl.SubjectsByID(ctx, latest.ID)), []string{subject})
		equal(must(cl.SchemaUsagesByID(ctx, latest.ID))[0].Subject, subject)
		used := latest.References[0]
		equal(must(cl.SchemaReferences(ctx, used.Subject, used.Version))[0].Subject, subject)
		equal(code(cl.DeleteSubject(ctx, used.Subject, sr.SoftDelete)), 42206)
	}
}

func evolve(cl *sr.Client) {
	const subject = "a/b c"
	version := func(fields string) sr.Schema {
		return sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message A { ` + fields + ` }`}
	}
	first, broken := must(cl.CreateSchema(ctx, subject, version("int32 a = 1;"))), version("string a = 1;")
	equal(must(cl.CreateSchema(ctx, subject, version("int64 a = 1; bool b = 2;"))).Version, 2)
	verdict := must(cl.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), subject, -1, broken))
	equal(verdict.Is, false)
	equal(strings.Contains(verdict.Messages[0], "FIELD_SCALAR_KIND_CHANGED"), true)
	equal(code(cl.CreateSchema(ctx, subject, broken)), 40901)
	equal(code(cl.CreateSchema(ctx, subject, version("Missing m = 1;"))), 42201)
	equal(cl.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone}, subject)[0].Err, nil)
	equal(cl.Compatibility(ctx, subject)[0].Level, sr.CompatNone)
	equal(must(cl.CreateSchema(ctx, subject, broken)).Version, 3)
	equal(cl.ResetCompatibility(ctx, subject)[0].Err, nil)
	equal(cl.SetMode(ctx, sr.ModeReadOnly, subject)[0].Err, nil)
	equal(code(cl.CreateSchema(ctx, subject, version(""))), 42205)
	equal(cl.ResetMode(ctx, subject)[0].Err, nil)
	equal(cl.Mode(ctx)[0].Mode, sr.ModeReadWrite)
	equal(cl.DeleteSchema(ctx, subject, 1, sr.SoftDelete), nil)
	equal(must(cl.SubjectVersions(ctx, subject)), []int{2, 3})
	equal(must(cl.SchemaByID(ctx, first.ID)).Type, sr.TypeProtobuf)
	equal(must(cl.DeleteSubject(ctx, subject, sr.SoftDelete)), []int{2, 3})
	equal(must(cl.DeleteSubject(ctx, subject, sr.HardDelete)), []int{1, 2, 3})
	equal(code(cl.SchemaByID(ctx, first.ID)), 40403)

	inContext := sr.InContext(ctx, ".other")
	equal(cl.SetMode(inContext, sr.ModeImport, "imported")[0].Err, nil)
	equal(must(cl.CreateSchemaWithIDAndVersion(inContext, "imported", broken, 700, 5)).ID, 700)
	equal(must(cl.Contexts(ctx)), []string{".", ".other"})
}

func main() {
	cl := must(sr.NewClient(sr.URLs(os.Args[1])))
	readWhatPythonRegistered(cl)
	evolve(cl)
	var serde sr.Serde
	id := must(cl.SchemaByVersion(ctx, "json-value", -1)).ID
	serde.Register(id, Order{}, sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal))
	var format, record string
	var order Order
	must(fmt.Scan(&format, &record))
	equal(serde.Decode(must(hex.DecodeString(record)), &order), nil)
	order.ID++
	fmt.Printf("%x\n", serde.MustEncode(order))
}
