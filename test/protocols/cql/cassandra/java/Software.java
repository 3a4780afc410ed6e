/** Starts the Cassandra that Coterie is compared with. */
public class Software {
  public static void main(String[] arguments) {
    org.apache.cassandra.service.CassandraDaemon.main(arguments);
  }
}
