import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Kafka's own Java producers as a subject of roles-at-once.ts, each with a thread. For each JSON line, all commit its value at once.
 * The response has the ms until each had committed.
 */
public final class BurstWriter {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    JsonNode setup = json.readTree(arguments[0]);
    List<KafkaProducer<String, String>> producers = new ArrayList<>();
    for (JsonNode role : setup.get("roles")) {
      Map<String, Object> settings = Map.of("bootstrap.servers", setup.get("bootstrap").asText(), "transactional.id", role.asText(), "retry.backoff.ms", 1);
      var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
      producer.initTransactions();
      producers.add(producer);
    }
    var threads = Executors.newFixedThreadPool(producers.size());
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    try {
      for (String line; (line = commands.readLine()) != null; ) {
        JsonNode command = json.readTree(line);
        List<Callable<Double>> writes = new ArrayList<>();
        long startedAt = System.nanoTime();
        for (var producer : producers) {
          int partition = writes.size();
          writes.add(() -> {
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(setup.get("topic").asText(), partition, setup.get("roles").get(partition).asText(), command.get("value").asText()));
            producer.commitTransaction();
            return (System.nanoTime() - startedAt) / 1e6;
          });
        }
        List<Double> times = new ArrayList<>();
        for (var write : threads.invokeAll(writes)) times.add(write.get());
        System.out.println(json.writeValueAsString(Map.of("event", "answer", "id", command.get("id").asInt(), "value", times)));
      }
    } finally {
      threads.shutdown();
    }
  }
}
