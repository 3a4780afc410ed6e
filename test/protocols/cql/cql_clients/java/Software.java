import com.datastax.oss.driver.api.core.ConsistencyLevel;
import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.DriverException;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import com.datastax.oss.driver.api.core.cql.PreparedStatement;
import com.datastax.oss.driver.api.core.cql.Row;
import com.datastax.oss.driver.api.core.cql.SimpleStatement;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;

/** Usage: Software HOST SECTION. Writes rows until its standard input ends, and reads them back. */
public class Software {
  public static void main(String[] arguments) throws Exception {
    var config = DriverConfigLoader.programmaticBuilder()
        .withDuration(DefaultDriverOption.REQUEST_TIMEOUT, Duration.ofSeconds(60))
        .withDuration(DefaultDriverOption.CONNECTION_INIT_QUERY_TIMEOUT, Duration.ofSeconds(60))
        .withDuration(DefaultDriverOption.CONTROL_CONNECTION_TIMEOUT, Duration.ofSeconds(60))
        .withDuration(DefaultDriverOption.METADATA_SCHEMA_REQUEST_TIMEOUT, Duration.ofSeconds(60))
        .withString(DefaultDriverOption.REQUEST_CONSISTENCY, ConsistencyLevel.LOCAL_QUORUM.name())
        .build();
    try (CqlSession session = CqlSession.builder().addContactPoint(new InetSocketAddress(arguments[0], 9042))
        .withLocalDatacenter("datacenter1").withKeyspace("drivers").withConfigLoader(config).build()) {
      session.execute("CREATE TABLE java (p int, c int, tags list<text>, PRIMARY KEY (p, c))");
      int columns = session.getMetadata().getKeyspace("drivers").get().getTable("java").get().getColumns().size();
      PreparedStatement insert = session.prepare("INSERT INTO java (p, c, tags) VALUES (?, ?, ?)");
      Thread input = new Thread(Software::awaitEndOfInput);
      input.start();
      int written = 0;
      while (input.isAlive()) {
        try {
          session.execute(insert.bind(written % 7, written, List.of("row", "" + written)));
          if (++written == 20) System.out.println("ready " + arguments[1]);
        } catch (DriverException failed) {
          System.err.println(failed);
        }
        Thread.sleep(10);
      }
      int read = 0;
      for (Row row : session.execute(SimpleStatement.newInstance("SELECT * FROM java").setPageSize(13))) {
        if (row.getInt("c") < written && row.getList("tags", String.class).equals(List.of("row", "" + row.getInt("c")))) read++;
      }
      boolean applied = session.execute("INSERT INTO java (p, c) VALUES (0, 0) IF NOT EXISTS").wasApplied();
      boolean right = read == written && !applied && columns == 3 && session.getMetadata().getNodes().size() == 3;
      System.out.println((right ? "ok " : "FAILED ") + arguments[1] + " " + read + " of " + written + " rows");
    }
  }

  private static void awaitEndOfInput() {
    try {
      System.in.readAllBytes();
    } catch (IOException ended) {
      System.err.println(ended);
    }
  }
}
