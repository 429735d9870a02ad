import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The process of reference-reader.ts: for each JSON line, reads a topic to its end and answers with its committed records. */
public final class ReferenceReader {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    Map<String, Object> config = Map.of(
        "bootstrap.servers", json.readTree(arguments[0]).get("bootstrap").asText(),
        "isolation.level", "read_committed",
        "auto.offset.reset", "none",
        "fetch.max.wait.ms", json.readTree(arguments[0]).get("maxWaitMs").asInt());
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = commands.readLine()) != null; ) {
      JsonNode command = json.readTree(line);
      try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
        var records = read(consumer, command.get("topic").asText(), command.path("from"));
        System.out.write(json.writeValueAsBytes(Map.of("event", "answer", "id", command.get("id"), "records", records)));
        System.out.println();
      }
    }
  }

  private static List<Object> read(KafkaConsumer<byte[], byte[]> consumer, String topic, JsonNode from) {
    var partitions = consumer.partitionsFor(topic).stream().map(one -> new TopicPartition(topic, one.partition())).toList();
    consumer.assign(partitions);
    var ends = consumer.endOffsets(partitions);
    var starts = new HashMap<>(consumer.beginningOffsets(partitions));
    if (from.isNumber()) {
      Map<TopicPartition, Long> times = new HashMap<>();
      for (var partition : partitions) times.put(partition, from.asLong());
      consumer.offsetsForTimes(times).forEach((partition, found) -> starts.put(partition, found == null ? ends.get(partition) : found.offset()));
    }
    for (JsonNode start : from) starts.put(new TopicPartition(topic, start.get("partition").asInt()), start.get("offset").asLong());
    starts.forEach(consumer::seek);
    List<Object> records = new ArrayList<>();
    while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
      for (var record : consumer.poll(Duration.ofMillis(50))) {
        List<Object> headers = new ArrayList<>();
        for (var header : record.headers()) headers.add(Arrays.asList(header.key(), header.value()));
        records.add(Arrays.asList(record.partition(), "" + record.offset(), "" + record.timestamp(), record.key(), record.value(), headers));
      }
    }
    return records;
  }
}
