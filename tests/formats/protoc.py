"""The judges of the Protobuf tests: protoc (from grpcio-tools) and the official Python library. They are imported late,
because cases are listed by a Python that does not have them."""

import base64
import os
import sysconfig
import tempfile

from lib.case import equal

MAIN = "main.proto"


def compile_files(files):
    """files: texts by name. The FileDescriptorProtos of the last one and all its imports, these first; None if protoc refuses."""
    from google.protobuf import descriptor_pb2
    from grpc_tools import protoc

    packages = sysconfig.get_path("platlib")  # has google/type/*.proto
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            with open(os.path.join(folder, name), "w", encoding="utf-8") as f:
                f.write(text)
        out = os.path.join(folder, "out")
        includes = [f"-I{path}" for path in (folder, os.path.join(packages, "grpc_tools", "_proto"), packages)]
        if protoc.main(["protoc", *includes, "--include_imports", f"-o{out}", list(files)[-1]]):
            return None
        with open(out, "rb") as f:
            return list(descriptor_pb2.FileDescriptorSet.FromString(f.read()).file)


def in_base64(descriptor):
    return base64.b64encode(descriptor.SerializeToString()).decode()


class Official:
    """A schema as the official tools see it."""

    def __init__(self, text, imports=None):
        from google.protobuf import descriptor_pool

        self.files = compile_files({**(imports or {}), MAIN: text})
        equal(self.files is not None, True, f"protoc accepts {text}")
        self.descriptor = self.files[-1]
        self.pool = descriptor_pool.DescriptorPool()
        for file in self.files:
            self.pool.Add(file)

    def type(self, name):
        from google.protobuf import message_factory

        return message_factory.GetMessageClass(self.pool.FindMessageTypeByName(name))

    def comparable(self, serialized):
        """A descriptor in base64 as text: with its custom options, and without what FORM_SERIALIZED may do differently."""
        from google.protobuf import descriptor_pb2, text_format

        has_options = any(f.name == "google/protobuf/descriptor.proto" for f in self.files)
        kind = self.type("google.protobuf.FileDescriptorProto") if has_options else descriptor_pb2.FileDescriptorProto
        file = kind.FromString(base64.b64decode(serialized))
        file.ClearField("name")
        scopes = [file, *file.message_type]
        for scope in scopes:
            for field in [*scope.extension, *getattr(scope, "field", ())]:
                first, *rest = field.name.split("_")
                if field.json_name == first + "".join(word[:1].upper() + word[1:] for word in rest):
                    field.ClearField("json_name")
            if scope is not file:
                scope.nested_type.sort(key=lambda m: m.name)
                scopes += scope.nested_type
        return text_format.MessageToString(file)
