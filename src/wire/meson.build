sources += files('acl.c', 'api.c', 'json.c', 'json_typed.c', 'message.c', 'message_json.c', 'protobuf.c', 'reader.c', 'writer.c')
