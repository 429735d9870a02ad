import java.util.Map;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.server.policy.CreateTopicPolicy;

/** A topic policy as vendors have it: {@code create.topic.policy.class.name=LargeSegments} refuses segments below 50 MiB. */
public final class LargeSegments implements CreateTopicPolicy {
  private static final long LEAST_BYTES = 52_428_800;

  @Override
  public void validate(RequestMetadata request) {
    String bytes = request.configs().get("segment.bytes");
    if (bytes != null && Long.parseLong(bytes) < LEAST_BYTES) {
      throw new PolicyViolationException(
          "Config property 'segment.bytes' with value '" + bytes + "' is lower than the minimum allowed value of " + LEAST_BYTES + ".");
    }
  }

  @Override
  public void configure(Map<String, ?> settings) {}

  @Override
  public void close() {}
}
