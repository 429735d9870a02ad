import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** For each start, "latest" or a time, a read_committed consumer of partition 0 that reports its values up to "last". */
public final class LateReader {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    JsonNode setup = json.readTree(arguments[0]);
    Map<String, Object> config = Map.of(
        "bootstrap.servers", setup.get("bootstrap").asText(),
        "isolation.level", "read_committed",
        "auto.offset.reset", "latest");
    var partition = new TopicPartition(setup.get("topic").asText(), 0);
    List<KafkaConsumer<String, String>> consumers = new ArrayList<>();
    for (JsonNode start : setup.get("starts")) {
      var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
      consumer.assign(List.of(partition));
      var found = start.isNumber() ? consumer.offsetsForTimes(Map.of(partition, start.asLong())).get(partition) : null;
      if (found != null) consumer.seek(partition, found.offset());
      consumer.position(partition);
      consumers.add(consumer);
    }
    System.out.println(json.writeValueAsString(Map.of("event", "placed")));
    List<List<String>> all = new ArrayList<>();
    for (var consumer : consumers) {
      List<String> values = new ArrayList<>();
      while (!values.contains("last")) consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
      all.add(values);
    }
    System.out.println(json.writeValueAsString(Map.of("event", "read", "values", all)));
  }
}
