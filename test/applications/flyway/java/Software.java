// Runs Flyway's commands in turn, and prints the outcome of each. flyway_migrations.py runs it.
//
// usage: Software JDBC_URL MIGRATIONS_FOLDER
import org.flywaydb.core.Flyway;
import org.flywaydb.core.api.configuration.FluentConfiguration;

public class Software {
  static FluentConfiguration configure(String[] arguments) {
    return Flyway.configure().dataSource(arguments[0], "app", "").locations("filesystem:" + arguments[1]).cleanDisabled(false);
  }

  public static void main(String[] arguments) {
    System.out.println("first " + configure(arguments).target("1").load().migrate().migrationsExecuted);
    Flyway flyway = configure(arguments).load();
    System.out.println("rest " + flyway.migrate().migrationsExecuted);
    System.out.println("again " + flyway.migrate().migrationsExecuted);
    System.out.println("valid " + flyway.validateWithResult().validationSuccessful);
    System.out.println("version " + flyway.info().current().getVersion());
    System.out.println("repaired " + flyway.repair().migrationsAligned.size());
    flyway.clean();
    System.out.println("after clean " + flyway.migrate().migrationsExecuted);
  }
}
