import java.time.Duration;
import java.util.Arrays;
import java.util.Base64;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Prints topic, partition, offset, and key and value in base64, of each committed record: CommittedTopics BOOTSTRAP TOPIC... */
public final class CommittedTopics {
  public static void main(String[] arguments) {
    var config = Map.<String, Object>of("bootstrap.servers", arguments[0], "isolation.level", "read_committed");
    try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      var partitions = Arrays.stream(arguments).skip(1)
          .flatMap(topic -> consumer.partitionsFor(topic).stream())
          .map(info -> new TopicPartition(info.topic(), info.partition()))
          .toList();
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      var ends = consumer.endOffsets(partitions);
      var base64 = Base64.getEncoder();
      while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
        for (var record : consumer.poll(Duration.ofMillis(200))) {
          System.out.println(record.topic() + " " + record.partition() + " " + record.offset() + " "
              + (record.key() == null ? "" : base64.encodeToString(record.key())) + " "
              + (record.value() == null ? "" : base64.encodeToString(record.value())));
        }
      }
    }
  }
}
