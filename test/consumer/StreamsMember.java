import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

/** Kafka Streams with group.protocol=streams (KIP-1071). It reports what it reads, and commits and leaves at its first input. */
public final class StreamsMember {
  public static void main(String[] arguments) throws Exception {
    ObjectMapper json = new ObjectMapper();
    JsonNode setup = json.readTree(arguments[0]);
    Properties config = new Properties();
    config.putAll(Map.of(
        "bootstrap.servers", setup.get("bootstrap").asText(),
        "application.id", setup.get("groupId").asText(),
        "group.protocol", "streams",
        "internal.leave.group.on.close", true));
    StreamsBuilder builder = new StreamsBuilder();
    builder.stream(List.of(setup.get("topic").asText().split(",")), Consumed.with(Serdes.String(), Serdes.String()))
        .foreach((key, value) -> System.out.println(json.createObjectNode().put("event", "read").put("value", value)));
    KafkaStreams streams = new KafkaStreams(builder.build(), config);
    streams.start();
    System.in.read();
    streams.close(new KafkaStreams.CloseOptions().leaveGroup(true).timeout(Duration.ofMinutes(2)));
  }
}
