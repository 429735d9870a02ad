import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.github.erosb.jsonsKema.IJsonValue;
import com.github.erosb.jsonsKema.JsonParser;
import com.github.erosb.jsonsKema.SchemaClient;
import com.github.erosb.jsonsKema.SchemaLoaderConfig;
import com.github.erosb.jsonsKema.Validator;
import java.io.*;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.avro.NameValidator;
import org.apache.avro.Schema;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;

/** Answers each line of JSON on its standard input with one line. */
public class Judge {
  static final HexFormat HEX = HexFormat.of();
  static final long[] LONGS = {
    0, -1, 300, 16777217, -(1L << 52) - 1, (1L << 53) - 3, -(1L << 53) - 1, 1700000000123456789L, Long.MIN_VALUE, Long.MAX_VALUE
  };
  static final int[] INTS = {0, -1, 64, 16777217, Integer.MIN_VALUE, Integer.MAX_VALUE};
  static final String[] TEXTS = {"", "A", "gr\u00f6\u00dfe", "\ud83d\ude00", "a-b"};

  public static void main(String[] arguments) throws IOException {
    var json = new ObjectMapper();
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    for (String line; (line = lines.readLine()) != null; ) {
      JsonNode task = json.readTree(line);
      Object answer = switch (task.get("task").asText()) {
        case "evolve" -> evolve(task);
        case "read" -> read(schema(task, "schema"), schema(task, "schema"), HEX.parseHex(task.get("hex").asText()));
        default -> validate(task);
      };
      out.println(json.writeValueAsString(answer));
    }
  }

  static InputStream refuseDownload(Object address) {
    throw new IllegalStateException("the judge downloads nothing, and was asked for " + address);
  }

  static class Offline implements SchemaClient {
    public InputStream get(URI address) {
      return refuseDownload(address);
    }

    public IJsonValue getParsed(URI address) {
      return new JsonParser(refuseDownload(address).toString()).parse();
    }
  }

  /** With the settings of Confluent's clients. */
  static Schema schema(JsonNode task, String name) {
    return new Schema.Parser(NameValidator.NO_VALIDATION).setValidateDefaults(false).parse(task.get(name).toString());
  }

  static List<Boolean> validate(JsonNode task) {
    String schema = task.get("schema").toString();
    List<Boolean> verdicts = new ArrayList<>();
    for (JsonNode text : task.get("texts")) {
      if (task.get("schema").path("$schema").asText().contains("/draft/20")) {
        // This validator has one set of rules for both drafts, and would download what `$schema` names.
        String bare = ((ObjectNode) task.get("schema").deepCopy()).without("$schema").toString();
        var offline = new SchemaLoaderConfig(new Offline(), URI.create("mem://input"), Map.of());
        var loaded = new com.github.erosb.jsonsKema.SchemaLoader(new JsonParser(bare).parse(), offline).load();
        verdicts.add(Validator.forSchema(loaded).validate(new JsonParser(text.asText()).parse()) == null);
        continue;
      }
      var loader = org.everit.json.schema.loader.SchemaLoader.builder().draftV7Support().schemaClient(Judge::refuseDownload);
      var loaded = loader.schemaJson(new org.json.JSONObject(schema)).build().load().build();
      try {
        loaded.validate(new org.json.JSONTokener(text.asText()).nextValue());
        verdicts.add(true);
      } catch (org.everit.json.schema.ValidationException refusal) {
        verdicts.add(false);
      }
    }
    return verdicts;
  }

  /** Writes random values of one schema, and reads each by that schema and by another. */
  static List<Object> evolve(JsonNode task) throws IOException {
    Schema writer = schema(task, "writer");
    Schema reader = schema(task, "reader");
    var random = new Random(task.get("seed").asLong());
    List<Object> samples = new ArrayList<>();
    for (int count = 0; count < 6; count++) {
      byte[] bytes = write(writer, valueOf(writer, random, 0), random.nextBoolean());
      samples.add(Map.of("hex", HEX.formatHex(bytes), "own", read(writer, writer, bytes), "evolved", read(writer, reader, bytes)));
    }
    return samples;
  }

  static byte[] write(Schema schema, Object value, boolean inBlocks) throws IOException {
    var bytes = new ByteArrayOutputStream();
    var factory = EncoderFactory.get();
    Encoder encoder = inBlocks ? factory.blockingBinaryEncoder(bytes, null) : factory.binaryEncoder(bytes, null);
    new GenericDatumWriter<>(schema).write(value, encoder);
    encoder.flush();
    return bytes.toByteArray();
  }

  static Map<String, Object> read(Schema writer, Schema reader, byte[] bytes) throws IOException {
    Object value;
    try {
      var data = new GenericData().setFastReaderEnabled(false);
      value = new GenericDatumReader<>(writer, reader, data).read(null, DecoderFactory.get().binaryDecoder(bytes, null));
    } catch (IOException | RuntimeException refusal) {
      return Map.of("refusal", refusal.toString());
    }
    return Map.of("value", Arrays.asList(shown(reader, value)), "hex", HEX.formatHex(write(reader, value, false)));
  }

  static Object valueOf(Schema schema, Random random, int depth) {
    int size = depth > 5 ? 0 : random.nextInt(3);
    switch (schema.getType()) {
      case RECORD:
        var record = new GenericData.Record(schema);
        for (var field : schema.getFields()) record.put(field.pos(), valueOf(field.schema(), random, depth + 1));
        return record;
      case ARRAY:
        var list = new ArrayList<>();
        while (list.size() < size) list.add(valueOf(schema.getElementType(), random, depth + 1));
        return list;
      case MAP:
        var map = new HashMap<>();
        while (map.size() < size) map.put(TEXTS[random.nextInt(TEXTS.length)], valueOf(schema.getValueType(), random, depth + 1));
        return map;
      case UNION:
        if (depth > 5 && schema.isNullable()) return null;
        return valueOf(schema.getTypes().get(random.nextInt(schema.getTypes().size())), random, depth);
      case ENUM:
        return new GenericData.EnumSymbol(schema, schema.getEnumSymbols().get(random.nextInt(schema.getEnumSymbols().size())));
      case FIXED:
        byte[] bytes = new byte[schema.getFixedSize()];
        random.nextBytes(bytes);
        return new GenericData.Fixed(schema, bytes);
      case STRING: return TEXTS[random.nextInt(TEXTS.length)];
      case BYTES: return ByteBuffer.wrap(TEXTS[random.nextInt(TEXTS.length)].getBytes(StandardCharsets.UTF_8));
      case INT: return INTS[random.nextInt(INTS.length)];
      case LONG: return LONGS[random.nextInt(LONGS.length)];
      case FLOAT: return random.nextFloat();
      case DOUBLE: return random.nextGaussian();
      case BOOLEAN: return random.nextBoolean();
      default: return null;
    }
  }

  /** A union names its branch, a long ends with n, and bytes begin with 0x. */
  static Object shown(Schema schema, Object value) {
    if (value == null) return null;
    var members = new HashMap<String, Object>();
    switch (schema.getType()) {
      case RECORD:
        for (var field : schema.getFields()) members.put(field.name(), shown(field.schema(), ((GenericRecord) value).get(field.pos())));
        return members;
      case MAP:
        ((Map<?, ?>) value).forEach((key, item) -> members.put(key.toString(), shown(schema.getValueType(), item)));
        return members;
      case UNION:
        Schema branch = schema.getTypes().get(GenericData.get().resolveUnion(schema, value));
        return Map.of(branch.getFullName(), shown(branch, value));
      case ARRAY: return ((List<?>) value).stream().map(item -> shown(schema.getElementType(), item)).toList();
      case FIXED: return "0x" + HEX.formatHex(((GenericFixed) value).bytes());
      case BYTES:
        ByteBuffer buffer = (ByteBuffer) value;
        return "0x" + HEX.formatHex(buffer.array(), buffer.position(), buffer.limit());
      case LONG: return value + "n";
      case FLOAT: return ((Float) value).doubleValue();
      case STRING, ENUM: return value.toString();
      default: return value;
    }
  }
}
