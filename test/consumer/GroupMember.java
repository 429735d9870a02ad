import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A consumer with group.protocol=consumer (KIP-848). It commits and reports what it reads, and leaves at its first input. */
public final class GroupMember {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    JsonNode setup = json.readTree(arguments[0]);
    Map<String, Object> config = Map.of(
        "bootstrap.servers", setup.get("bootstrap").asText(),
        "group.id", setup.get("groupId").asText(),
        "group.protocol", "consumer",
        "auto.offset.reset", "earliest",
        "enable.auto.commit", false);
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(setup.get("topic").asText().split(",")));
      while (System.in.available() == 0) {
        var records = consumer.poll(Duration.ofMillis(100));
        if (!records.isEmpty()) consumer.commitSync();
        for (var record : records) System.out.println(json.writeValueAsString(Map.of("event", "read", "value", record.value())));
      }
    }
  }
}
