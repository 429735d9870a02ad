import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Kafka's own Java consumer as a subject of read-backlog.ts: one pass over the topic for each JSON line. */
public final class BacklogReader {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    JsonNode setup = json.readTree(arguments[0]);
    List<TopicPartition> input = List.of(new TopicPartition(setup.get("topic").asText(), 0));
    Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", setup.get("bootstrap").asText(), "isolation.level", "read_committed"));
    if (setup.has("fetchBytes")) {
      config.put("max.partition.fetch.bytes", setup.get("fetchBytes").asInt());
      // The system's socket buffer grows as needed, where Kafka's default stays at 64 kB.
      config.put("receive.buffer.bytes", -1);
    }
    String header = setup.path("header").textValue();
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = commands.readLine()) != null; ) {
      Map<String, Object> pass;
      long cpuUs = cpuUs();
      try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
        // Connects.
        consumer.partitionsFor(input.get(0).topic());
        long startedAt = System.nanoTime();
        consumer.assign(input);
        consumer.seekToBeginning(input);
        long bytes = 0;
        for (int left = setup.get("records").asInt(); left > 0; ) {
          for (var record : consumer.poll(Duration.ofSeconds(1))) {
            bytes += record.value().length;
            if (header != null) bytes += record.key().length + record.headers().lastHeader(header).value().length;
            left--;
          }
        }
        pass = Map.of("bytes", bytes, "ms", (System.nanoTime() - startedAt) / 1e6, "cpuUs", cpuUs() - cpuUs);
      }
      System.out.println(json.writeValueAsString(Map.of("event", "answer", "id", json.readTree(line).get("id").asInt(), "value", pass)));
    }
  }

  private static long cpuUs() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1_000;
  }
}
