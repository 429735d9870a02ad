import java.io.File;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.StringJoiner;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.scram.internals.ScramCredentialUtils;
import org.apache.kafka.common.security.scram.internals.ScramFormatter;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.ZooDefs.Ids;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.zookeeper.server.ZooKeeperServer;

/**
 * One ZooKeeper server on a loopback port, for Kafka before 4.0.
 *
 * Arguments: its folder; its port; then the name and the password of each user of SCRAM. The ephemeral node /ready
 * appears when brokers may start.
 */
public final class ZooKeeperUnderWatch {
  /** Sessions expire at a tick, and tests ask for sessions of 2 s. */
  private static final int TICK_MS = 200;
  private static final int LONGEST_SESSION_MS = 600_000;

  public static void main(String[] arguments) throws Exception {
    ParentWatch.start(Path.of(arguments[0]));
    System.setProperty("zookeeper.4lw.commands.whitelist", "dump");
    System.setProperty("zookeeper.forceSync", "no");
    System.setProperty("zookeeper.preAllocSize", "1024");
    File data = new File(arguments[0], "data");
    ZooKeeperServer server = new ZooKeeperServer(data, data, TICK_MS);
    server.setMaxSessionTimeout(LONGEST_SESSION_MS);
    ServerCnxnFactory factory =
        ServerCnxnFactory.createFactory(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[1])), 0);
    factory.startup(server);
    ZooKeeper client = new ZooKeeper("127.0.0.1:" + arguments[1], LONGEST_SESSION_MS, event -> {});
    create(client, "/config", "", CreateMode.PERSISTENT);
    create(client, "/config/users", "", CreateMode.PERSISTENT);
    for (int at = 2; at < arguments.length; at += 2) {
      create(client, "/config/users/" + arguments[at], credentials(arguments[at + 1]), CreateMode.PERSISTENT);
    }
    create(client, "/ready", "", CreateMode.EPHEMERAL);
    factory.join();
  }

  private static String credentials(String password) throws Exception {
    StringJoiner json = new StringJoiner(",", "{\"version\":1,\"config\":{", "}}");
    for (ScramMechanism mechanism : ScramMechanism.values()) {
      ScramCredential credential = new ScramFormatter(mechanism).generateCredential(password, 4096);
      json.add("\"" + mechanism.mechanismName() + "\":\"" + ScramCredentialUtils.credentialToString(credential) + "\"");
    }
    return json.toString();
  }

  private static void create(ZooKeeper client, String path, String data, CreateMode mode) throws Exception {
    client.create(path, data.getBytes(StandardCharsets.UTF_8), Ids.OPEN_ACL_UNSAFE, mode);
  }
}
