import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.errors.PolicyViolationException;
import org.apache.kafka.server.policy.CreateTopicPolicy;

/** A topic policy that allows two settings, and refuses the others without naming them. */
public final class FewSettings implements CreateTopicPolicy {
  private static final Set<String> ALLOWED = Set.of("cleanup.policy", "message.timestamp.type");

  @Override
  public void validate(RequestMetadata request) {
    if (!request.topic().matches("__consumer_offsets|__transaction_state") && !ALLOWED.containsAll(request.configs().keySet())) {
      throw new PolicyViolationException("Request parameters do not satisfy the configured policy.");
    }
  }

  @Override
  public void configure(Map<String, ?> settings) {}

  @Override
  public void close() {}
}
