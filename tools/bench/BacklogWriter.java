import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Fills the topic of backlog.ts with random values, one partition after the other. */
public final class BacklogWriter {
  public static void main(String[] arguments) throws Exception {
    JsonNode setup = new ObjectMapper().readTree(arguments[0]);
    String topic = setup.get("topic").asText();
    int records = setup.get("records").asInt();
    int keys = setup.path("keys").asInt();
    // A broker refuses writes while it makes a partition's log. With more requests in flight a later batch would then get in first.
    Map<String, Object> config = Map.of(
        "bootstrap.servers", setup.get("bootstrap").asText(),
        "batch.size", 65_536,
        "linger.ms", 50,
        "max.in.flight.requests.per.connection", 1);
    Random random = new Random(1);
    AtomicReference<Exception> failure = new AtomicReference<>();
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new ByteArraySerializer())) {
      for (int partition = 0; partition < setup.get("partitions").asInt(); partition++) {
        for (int index = 0; index < records; index++) {
          byte[] value = new byte[setup.get("bytes").asInt()];
          random.nextBytes(value);
          // Keys retire one by one, so that their last values lie all over the log.
          String key = keys == 0 ? null : "key-" + (keys - 1 - random.nextInt(keys - (int) ((long) index * keys / records)));
          if (keys > 0 && index % (records / keys) == 0) key = "key-" + index / (records / keys);
          producer.send(new ProducerRecord<>(topic, partition, key, value), (written, error) -> failure.compareAndSet(null, error));
        }
      }
    }
    if (failure.get() != null) throw failure.get();
  }
}
