import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A member of a share group (KIP-932). It reports what it reads, and leaves at its first input. */
public final class ShareMember {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    JsonNode setup = json.readTree(arguments[0]);
    Map<String, Object> config = Map.of("bootstrap.servers", setup.get("bootstrap").asText(), "group.id", setup.get("groupId").asText());
    try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(setup.get("topic").asText()));
      while (System.in.available() == 0) {
        for (var record : consumer.poll(Duration.ofMillis(100))) {
          System.out.println(json.writeValueAsString(Map.of("event", "read", "value", record.value())));
        }
      }
    }
  }
}
