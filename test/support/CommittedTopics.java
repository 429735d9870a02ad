import java.time.Duration;
import java.util.Arrays;
import java.util.Base64;
import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Prints topic, partition, offset and time of each committed record, and in base64 its key, value, term and token:
 * CommittedTopics BOOTSTRAP TOPIC... With -Dfollow=true it asks for the topics' ends only when its input has ended.
 */
public final class CommittedTopics {
  public static void main(String[] arguments) {
    boolean follows = Boolean.getBoolean("follow");
    var config = new HashMap<String, Object>(Map.of("bootstrap.servers", arguments[0], "isolation.level", "read_committed"));
    // A follower has to leave a paused broker soon, and must never skip records silently.
    if (follows) config.putAll(Map.of("request.timeout.ms", 3000, "metadata.max.age.ms", 2000, "auto.offset.reset", "none"));
    try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      var partitions = Arrays.stream(arguments).skip(1)
          .flatMap(topic -> consumer.partitionsFor(topic).stream())
          .map(info -> new TopicPartition(info.topic(), info.partition()))
          .toList();
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      if (follows) {
        var inputEnded = CompletableFuture.runAsync(() -> new Scanner(System.in).hasNext());
        while (!inputEnded.isDone()) print(consumer.poll(Duration.ofMillis(200)));
      }
      var ends = consumer.endOffsets(partitions);
      while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
        print(consumer.poll(Duration.ofMillis(200)));
      }
    }
  }

  private static void print(ConsumerRecords<byte[], byte[]> records) {
    for (var record : records) {
      System.out.println(record.topic() + " " + record.partition() + " " + record.offset() + " " + record.timestamp() + " "
          + base64(record.key()) + " " + base64(record.value()) + " "
          + header(record, "mandate-term") + " " + header(record, "mandate-token"));
    }
  }

  private static String header(ConsumerRecord<byte[], byte[]> record, String name) {
    var header = record.headers().lastHeader(name);
    return header == null ? "" : base64(header.value());
  }

  private static String base64(byte[] bytes) {
    return bytes == null ? "" : Base64.getEncoder().encodeToString(bytes);
  }
}
