import io.debezium.engine.ChangeEvent;
import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.util.Properties;

/** Runs Debezium's embedded engine with the properties NAME=VALUE of its arguments, and prints each event's topic and value. */
public class Software {
  public static void main(String[] arguments) {
    Properties properties = new Properties();
    for (String argument : arguments) {
      String[] pair = argument.split("=", 2);
      properties.setProperty(pair[0], pair[1]);
    }
    DebeziumEngine.create(Json.class)
        .using(properties)
        .notifying((ChangeEvent<String, String> event) -> System.out.println(event.destination() + " " + event.value()))
        .using((success, message, error) -> {
          System.err.println("engine ended: " + message + " " + error);
          System.exit(1);
        })
        .build()
        .run();
  }
}
