"""protoc and Confluent's serializer for Python. Reads one task a line, and prints one result a line."""
import base64
import json
import pathlib
import sys
import tempfile

import grpc_tools
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer, topic_subject_name_strategy
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from grpc_tools import protoc

IMPORTS = [pathlib.Path(__file__).parent / "shared", pathlib.Path(grpc_tools.__file__).parent / "_proto"]


def compile_files(text):
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "main.proto").write_text(text)
        paths = [f"-I{path}" for path in [folder, *IMPORTS]]
        if protoc.main(["protoc", *paths, "--include_imports", f"-o{folder}/set", "main.proto"]) != 0:
            raise ValueError("protoc refuses the schema")
        return descriptor_pb2.FileDescriptorSet.FromString(pathlib.Path(folder, "set").read_bytes()).file


def names_in(messages, prefix):
    for message in messages:
        if not message.options.map_entry:
            yield prefix + message.name
            yield from names_in(message.nested_type, f"{prefix}{message.name}.")


def run(task):
    files = compile_files(task["text"])
    if task["do"] == "compile":
        return base64.b64encode(files[-1].SerializeToString()).decode()
    if task["do"] == "names":
        return list(names_in(files[-1].message_type, f"{files[-1].package}."))
    pool = descriptor_pool.DescriptorPool()
    for file in files:
        pool.Add(file)
    kind = message_factory.GetMessageClass(pool.FindMessageTypeByName(task["name"]))
    client = SchemaRegistryClient({"url": task["url"]})
    context = SerializationContext(task["topic"], MessageField.VALUE, [])
    config = {"subject.name.strategy": topic_subject_name_strategy}
    if task["do"] == "read":
        seen = []

        # The deserializer finds the message by the indexes, but then parses the bytes as the type that it was given.
        class Watched(ProtobufDeserializer):
            def _get_message_desc(self, *arguments):
                seen.append(super()._get_message_desc(*arguments))
                return seen[-1]

        message = Watched(kind, config, client)(bytes.fromhex(task["hex"]), context)
        return {"name": seen[0].full_name, "value": json_format.MessageToDict(message)}
    if not task.get("registers"):
        # The option use.latest.version raises KeyError for a nested message.
        config["auto.register.schemas"] = False
        client.lookup_schema = lambda *_, **__: client.get_latest_version(f"{task['topic']}-value")
    if task.get("inHeader"):
        config["schema.id.serializer"] = header_schema_id_serializer
    written = ProtobufSerializer(kind, client, config)(json_format.ParseDict(task["value"], kind()), context)
    return {"hex": written.hex(), "headers": {name: value.hex() for name, value in context.headers}}


for line in sys.stdin:
    print(json.dumps(run(json.loads(line))), flush=True)
