/* Protobuf: proto2, proto3 and editions, as text or as a FileDescriptorProto in base64.
 * data/formats/protobuf/model.h is the place to start reading. */
#ifndef OTTLA_DATA_FORMATS_PROTOBUF_PROTOBUF_H
#define OTTLA_DATA_FORMATS_PROTOBUF_PROTOBUF_H

#include "data/formats/format.h"

extern const struct format protobuf_format;

#endif
