import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.File;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.TreeMap;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.Message;
import org.apache.kafka.common.protocol.MessageUtil;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.CompactArrayOf;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.utils.ByteUtils;

/**
 * Reads messages with Kafka's message classes, and makes up others from Kafka's schemas. Each is reported as the bytes that those classes
 * wrote, and as their JSON.
 *
 * A question with a `frame` is a whole request: the judge reads it, and makes up its answer. Any other question names an `apiKey`, a
 * `version` and a `body`: the judge reads that body from `bytes`, or makes one up if the question has none.
 */
public final class MessageJudge {
  private static final List<String> TEXTS = List.of("", "orders", "größe", "鍵", "x".repeat(200));
  private static final List<String> NULLABLE_STRUCTS = List.of("topology", "user_endpoint");
  private static final HexFormat HEX = HexFormat.of();

  public static void main(String[] arguments) throws Exception {
    ObjectMapper mapper = new ObjectMapper();
    JsonNode setup = mapper.readTree(arguments[0]);
    File file = new File(setup.get("file").asText());
    Random random = new Random(setup.get("seed").asLong());
    ArrayNode verdicts = mapper.createArrayNode();
    for (JsonNode asked : mapper.readTree(file)) {
      if (asked.has("frame")) judgeFrame(asked, verdicts.addObject(), random);
      else judgeBody(asked, verdicts.addObject(), random);
    }
    mapper.writeValue(file, verdicts);
  }

  private static void judgeFrame(JsonNode asked, ObjectNode verdict, Random random) throws Exception {
    ByteBuffer frame = ByteBuffer.wrap(HEX.parseHex(asked.get("frame").asText()));
    frame.getInt();
    RequestHeader header = RequestHeader.parse(frame);
    short version = header.apiVersion();
    ApiMessageType type = header.apiKey().messageType;
    ApiMessage request = type.newRequest();
    request.read(new ByteBufferAccessor(frame), version);
    ApiMessage answer = type.newResponse();
    answer.read(new ByteBufferAccessor(madeUp(type.responseSchemas()[version], asked.get("isAboutOne").asBoolean(), random)), version);

    verdict.put("clientId", header.clientId());
    verdict.put("requestBytes", hex(header.data(), header.headerVersion()) + hex(request, version));
    verdict.set("request", json(request, version));
    var answerHeader = header.toResponseHeader();
    verdict.put("answerBytes", hex(answerHeader.data(), answerHeader.headerVersion()) + hex(answer, version));
    verdict.set("answer", json(answer, version));
  }

  private static void judgeBody(JsonNode asked, ObjectNode verdict, Random random) throws Exception {
    try {
      ApiMessageType type = ApiMessageType.fromApiKey(asked.get("apiKey").shortValue());
      short version = asked.get("version").shortValue();
      boolean isRequest = asked.get("body").asText().equals("request");
      Schema schema = (isRequest ? type.requestSchemas() : type.responseSchemas())[version];
      ByteBuffer bytes = asked.has("bytes") ? ByteBuffer.wrap(HEX.parseHex(asked.get("bytes").asText())) : madeUp(schema, false, random);
      ApiMessage message = isRequest ? type.newRequest() : type.newResponse();
      message.read(new ByteBufferAccessor(bytes), version);
      if (bytes.hasRemaining()) throw new IllegalArgumentException(bytes.remaining() + " bytes are left over");
      verdict.put("name", type.name).put("bytes", hex(message, version)).set("message", json(message, version));
    } catch (RuntimeException error) {
      verdict.put("error", error.toString());
    }
  }

  private static ByteBuffer madeUp(Schema schema, boolean isAboutOne, Random random) {
    Struct made = struct(schema, isAboutOne, random);
    ByteBuffer bytes = ByteBuffer.allocate(2 * made.sizeOf());
    write(made, bytes, random);
    return bytes.flip();
  }

  /** Kafka's schemas lack the byte before a structure that may be null, which its message classes read. */
  private static void write(Struct struct, ByteBuffer bytes, Random random) {
    for (BoundField field : struct.schema().fields()) {
      Object value = struct.get(field);
      if (NULLABLE_STRUCTS.contains(field.def.name)) {
        boolean isNull = random.nextInt(4) == 0;
        bytes.put((byte) (isNull ? -1 : 1));
        if (!isNull) write((Struct) value, bytes, random);
      } else if (field.def.type instanceof CompactArrayOf && value instanceof Object[] all && all.length > 0 && all[0] instanceof Struct) {
        ByteUtils.writeUnsignedVarint(all.length + 1, bytes);
        for (Object element : all) write((Struct) element, bytes, random);
      } else field.def.type.write(bytes, value);
    }
  }

  private static Struct struct(Schema schema, boolean isAboutOne, Random random) {
    Struct struct = new Struct(schema);
    for (BoundField field : schema.fields()) struct.set(field, value(field.def.type, isAboutOne, random));
    return struct;
  }

  private static Object value(Type type, boolean isAboutOne, Random random) {
    if (type instanceof Schema schema) return struct(schema, false, random);
    if (type instanceof TaggedFields tagged) {
      TreeMap<Integer, Object> values = new TreeMap<>();
      new TreeMap<>(tagged.fields()).forEach((tag, field) -> {
        if (random.nextBoolean()) values.put(tag, value(field.type, false, random));
      });
      return values;
    }
    if (type.isArray()) {
      if (!isAboutOne && type.isNullable() && random.nextInt(4) == 0) return null;
      Object[] elements = new Object[isAboutOne ? 1 : random.nextInt(4)];
      for (int at = 0; at < elements.length; at++) elements[at] = value(type.arrayElementType().get(), false, random);
      return elements;
    }
    String name = type.toString();
    if (name.endsWith("RECORDS")) return MemoryRecords.withRecords(Compression.NONE, new SimpleRecord(5, new byte[] {7}));
    if (type.isNullable() && random.nextInt(4) == 0) return null;
    if (name.endsWith("STRING")) return TEXTS.get(random.nextInt(TEXTS.size()));
    if (name.endsWith("BYTES")) return ByteBuffer.allocate(random.nextInt(200));
    return switch (name) {
      case "BOOLEAN" -> random.nextBoolean();
      case "INT8" -> (byte) random.nextInt(5);
      case "INT16" -> (short) random.nextInt();
      case "UINT16" -> random.nextInt(65536);
      case "INT32" -> random.nextInt();
      // JSON holds 53 bits.
      case "INT64" -> random.nextLong() >> 11;
      case "UUID" -> new Uuid(random.nextLong(), random.nextLong());
      default -> throw new IllegalArgumentException("no value of type " + name);
    };
  }

  private static String hex(Message message, short version) {
    return HEX.formatHex(MessageUtil.byteBufferToArray(MessageUtil.toByteBufferAccessor(message, version).buffer()));
  }

  private static JsonNode json(ApiMessage message, short version) throws Exception {
    return (JsonNode) Class.forName(message.getClass().getName() + "JsonConverter")
        .getMethod("write", message.getClass(), short.class, boolean.class)
        .invoke(null, message, version, false);
  }
}
