import io.awspring.cloud.sqs.annotation.SqsListener;
import io.awspring.cloud.sqs.listener.SqsHeaders;
import io.awspring.cloud.sqs.listener.Visibility;
import io.awspring.cloud.sqs.operations.SqsTemplate;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.messaging.Message;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.messaging.support.MessageBuilder;
import software.amazon.awssdk.services.sqs.SqsAsyncClient;
import software.amazon.awssdk.services.sqs.model.QueueAttributeName;

/** A Spring Boot application with SqsTemplate and listeners, which create their queues. */
@EnableAutoConfiguration
public class Software {
  public record Order(int number, String item) {}

  static final int COUNT = 30;
  final Map<UUID, Order> orders = new ConcurrentHashMap<>();
  final List<Integer> steps = new CopyOnWriteArrayList<>();
  final Set<String> retried = ConcurrentHashMap.newKeySet();

  @SqsListener("orders")
  void onOrder(Message<Order> message) {
    orders.put(message.getHeaders().getId(), message.getPayload());
  }

  @SqsListener("steps.fifo")
  void onSteps(List<String> batch) {
    batch.forEach(step -> steps.add(Integer.valueOf(step)));
  }

  @SqsListener("flaky")
  void onFlaky(String body, Visibility visibility, @Header("tenant") String tenant,
      @Header(SqsHeaders.MessageSystemAttributes.SQS_APPROXIMATE_RECEIVE_COUNT) String count) {
    if (count.equals("1")) {
      visibility.changeTo(0);
      throw new IllegalStateException("the first attempt fails on purpose");
    }
    retried.add(tenant + ":" + body);
  }

  static void await(String what, Callable<Boolean> condition) throws Exception {
    for (int tries = 0; !condition.call(); ++tries) {
      if (tries == 1200)
        throw new AssertionError("never happened: " + what);
      Thread.sleep(200);
    }
    System.out.println("ok " + what);
  }

  static boolean isEmpty(SqsAsyncClient client, String queue) {
    String url = client.getQueueUrl(request -> request.queueName(queue)).join().queueUrl();
    return client
        .getQueueAttributes(request
            -> request.queueUrl(url).attributeNames(
                QueueAttributeName.APPROXIMATE_NUMBER_OF_MESSAGES,
                QueueAttributeName.APPROXIMATE_NUMBER_OF_MESSAGES_NOT_VISIBLE))
        .join()
        .attributes()
        .values()
        .stream()
        .allMatch("0" ::equals);
  }

  void run(SqsTemplate template, SqsAsyncClient client) throws Exception {
    Map<UUID, Order> sent = new ConcurrentHashMap<>();
    for (int first = 0; first < COUNT; first += 10) {
      List<Message<Order>> batch =
          IntStream.range(first, first + 10)
              .mapToObj(i -> MessageBuilder.withPayload(new Order(i, "tea")).build())
              .toList();
      template.sendMany("orders", batch)
          .successful()
          .forEach(one -> sent.put(one.messageId(), one.message().getPayload()));
    }
    Order late = new Order(COUNT, "late");
    sent.put(
        template.send(to -> to.queue("orders").payload(late).delaySeconds(1)).messageId(), late);
    for (int i = 0; i < COUNT; ++i) {
      String step = String.valueOf(i);
      template.send(to -> to.queue("steps.fifo").payload(step).messageGroupId("one"));
    }
    template.send(to -> to.queue("flaky").payload("job").header("tenant", "acme"));

    await("orders arrive with the IDs that their sender got",
        () -> sent.size() == COUNT + 1 && orders.equals(sent));
    await("a FIFO group arrives in order",
        ()
            -> steps.stream().distinct().toList().equals(
                IntStream.range(0, COUNT).boxed().toList()));
    await("a failed message is delivered again", () -> retried.contains("acme:job"));
    await("all messages are acknowledged",
        ()
            -> isEmpty(client, "orders") && isEmpty(client, "steps.fifo")
            && isEmpty(client, "flaky"));
  }

  public static void main(String[] arguments) {
    try {
      var context = SpringApplication.run(Software.class, arguments);
      context.getBean(Software.class)
          .run(context.getBean(SqsTemplate.class), context.getBean(SqsAsyncClient.class));
    } catch (Throwable failure) {
      failure.printStackTrace();
      System.exit(1);
    }
    System.exit(0);
  }
}
