// The serializers of confluent-kafka-go, as cases.py describes. Arguments: the registry, the folder of order.proto.
package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"github.com/jhump/protoreflect/desc/protoparse"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

type Customer struct {
	Name string `json:"name" avro:"name"`
}

type Order struct {
	ID       int      `json:"id" avro:"id"`
	Customer Customer `json:"customer" avro:"customer"`
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func serdes(client schemaregistry.Client, format string, latest bool) (serde.Serializer, serde.Deserializer) {
	if format == "avro" {
		config := avrov2.NewSerializerConfig()
		config.AutoRegisterSchemas, config.UseLatestVersion = !latest, latest
		return must(avrov2.NewSerializer(client, serde.ValueSerde, config)),
			must(avrov2.NewDeserializer(client, serde.ValueSerde, avrov2.NewDeserializerConfig()))
	}
	writing, reading := jsonschema.NewSerializerConfig(), jsonschema.NewDeserializerConfig()
	writing.AutoRegisterSchemas, writing.UseLatestVersion = !latest, latest
	writing.EnableValidation, reading.EnableValidation = true, true
	return must(jsonschema.NewSerializer(client, serde.ValueSerde, writing)),
		must(jsonschema.NewDeserializer(client, serde.ValueSerde, reading))
}

// Answers with the subject's newest schema, and also registers one that is derived from the struct.
func answer(client schemaregistry.Client, format string, record []byte) []byte {
	var order, again Order
	serializer, deserializer := serdes(client, format, true)
	check(deserializer.DeserializeInto(format, record, &order))
	order.ID++
	deriving, _ := serdes(client, format, false)
	check(deserializer.DeserializeInto("own-"+format, must(deriving.Serialize("own-"+format, &order)), &again))
	return must(serializer.Serialize(format, &again))
}

// Registers the schema as text, which must be taken for the descriptor that Python has registered.
func answerProtobuf(client schemaregistry.Client, record []byte) []byte {
	file := must(protoparse.Parser{ImportPaths: os.Args[2:]}.ParseFiles("order.proto"))[0].UnwrapFile()
	check(protoregistry.GlobalFiles.RegisterFile(file.Imports().Get(0).FileDescriptor))
	check(protoregistry.GlobalFiles.RegisterFile(file))
	kind := dynamicpb.NewMessageType(file.Messages().Get(0))
	deserializer := must(protobuf.NewDeserializer(client, serde.ValueSerde, protobuf.NewDeserializerConfig()))
	check(deserializer.ProtoRegistry.RegisterMessage(kind))
	message := must(deserializer.Deserialize("protobuf", record)).(proto.Message)
	var order Order
	check(json.Unmarshal(must(protojson.Marshal(message)), &order))
	order.ID++
	check(protojson.Unmarshal(must(json.Marshal(order)), message))
	serializer := must(protobuf.NewSerializer(client, serde.ValueSerde, protobuf.NewSerializerConfig()))
	return must(serializer.Serialize("protobuf", message))
}

func main() {
	client := must(schemaregistry.NewClient(schemaregistry.NewConfig(os.Args[1])))
	for {
		var format, record string
		if n, _ := fmt.Scan(&format, &record); n < 2 {
			return
		}
		if format == "protobuf" {
			fmt.Printf("%x\n", answerProtobuf(client, must(hex.DecodeString(record))))
		} else {
			fmt.Printf("%x\n", answer(client, format, must(hex.DecodeString(record))))
		}
	}
}
