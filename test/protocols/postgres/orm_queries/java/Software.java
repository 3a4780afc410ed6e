import jakarta.persistence.*;
import java.math.BigDecimal;
import java.time.Instant;
import java.time.LocalDate;
import java.util.List;
import java.util.Set;
import org.hibernate.Session;
import org.hibernate.SessionFactory;
import org.hibernate.annotations.BatchSize;
import org.hibernate.annotations.Fetch;
import org.hibernate.annotations.FetchMode;
import org.hibernate.cfg.Configuration;
import org.hibernate.query.KeyedResultList;
import org.hibernate.query.Order;
import org.hibernate.query.Page;

/** Everyday Hibernate code on the tables of planner/shop.py. Its argument is the host. */
public class Software {
  @Entity(name = "Customer")
  public static class Customer {
    @Id int id;
    String email, name, country;
    @OneToMany(mappedBy = "customer") @BatchSize(size = 10) List<Purchase> orders;

    @ManyToMany
    @JoinTable(name = "favorite", joinColumns = @JoinColumn(name = "customer_id"), inverseJoinColumns = @JoinColumn(name = "product_id"))
    Set<Product> favorites;
  }

  @Entity(name = "Product")
  public static class Product {
    @Id int id;
    String title;
    int category;
    BigDecimal price;
  }

  @Entity(name = "Purchase")
  @Table(name = "orders")
  public static class Purchase {
    @Id long id;
    @ManyToOne(fetch = FetchType.LAZY, optional = false) Customer customer;
    String status, reference;
    Instant created;
    LocalDate shipped;
    int total;
    @OneToMany(mappedBy = "order") @Fetch(FetchMode.SUBSELECT) List<Item> items;
  }

  @Entity(name = "Item")
  public static class Item {
    @Id long id;
    @ManyToOne(fetch = FetchType.LAZY, optional = false) Purchase order;
    @ManyToOne(optional = false) Product product;
    int quantity;
  }

  static final String EMAIL = "c5@example.com";

  static void expect(boolean holds, String what) {
    if (!holds) throw new AssertionError(what);
  }

  /** A limit of 0 reads all rows. */
  static <T> List<T> list(Session session, Class<T> type, int limit, String text, Object... parameters) {
    session.clear();
    var query = session.createSelectionQuery(text, type);
    for (int i = 0; i < parameters.length; i++) query.setParameter(i + 1, parameters[i]);
    List<T> rows = (limit > 0 ? query.setFirstResult(limit).setMaxResults(limit) : query).getResultList();
    expect(!rows.isEmpty(), text);
    return rows;
  }

  static void all(Session session, String text, Object... parameters) {
    list(session, Object[].class, 0, text, parameters);
  }

  static void secondPage(Session session, String text, Object... parameters) {
    list(session, Object[].class, 10, text, parameters);
  }

  static void relatedObjects(Session session) {
    expect(!session.find(Customer.class, 5).favorites.isEmpty(), "a lazy collection");
    expect(session.find(Item.class, 777L).product != null, "an eager reference");
    expect(session.byMultipleIds(Product.class).multiLoad(3, 5, 8).size() == 3, "several ids");
    expect(!list(session, Customer.class, 10, "from Customer order by id").get(0).orders.isEmpty(), "a batch of collections");
    expect(!list(session, Purchase.class, 0, "from Purchase where customer.email = ?1", EMAIL).get(0).items.isEmpty(), "a subselect");
    all(session, "select c from Customer c left join fetch c.orders where c.email = ?1", EMAIL);
    all(session, "select o from Purchase o join fetch o.items i join fetch i.product where o.id = ?1", 777L);
  }

  static void pages(Session session) {
    secondPage(session, "select o from Purchase o join fetch o.customer order by o.id desc");
    secondPage(session, "select o from Purchase o where status = ?1 order by created desc, id desc", "open");
    secondPage(session, "select c.id, size(c.orders) from Customer c order by c.id");
    secondPage(session, "select c.id, count(o) from Customer c left join c.orders o group by c.id order by c.id");
    secondPage(session, "select o from Purchase o where (created, id) > (?1, ?2) order by created, id", Instant.parse("2024-03-01T00:00:00Z"), 0L);
    var query = session.createSelectionQuery("from Purchase", Purchase.class);
    KeyedResultList<Purchase> page =
        query.getKeyedResultList(Page.first(20).keyedBy(List.of(Order.desc(Purchase.class, "created"), Order.desc(Purchase.class, "id"))));
    expect(query.getKeyedResultList(page.getNextPage()).getResultList().size() == 20, "keyset paging");
    expect(session.createSelectionQuery("from Purchase where status = ?1", Purchase.class).setParameter(1, "open").getResultCount() > 0, "a count");
  }

  static void conditions(Session session) {
    all(session, "select c from Customer c where exists (from c.orders o where o.status = ?1)", "open");
    all(session, "select c from Customer c where c.orders is empty");
    all(session, "select c from Customer c where ?1 member of c.favorites", session.getReference(Product.class, 8));
    all(session, "select distinct c from Customer c join c.orders o where o.shipped is null");
    all(session, "select c from Customer c where lower(name) = ?1", "name 77");
    all(session, "select o from Purchase o where reference like ?1", "r299%");
    all(session, "select o from Purchase o where id = ?1 or reference = ?2", 5L, "r77");
    all(session, "select o from Purchase o where o.customer.id in ?1", List.of(1, 2, 3));
    all(session, "select o from Purchase o where o.id = (select max(p.id) from Purchase p where p.customer = o.customer) and o.status = ?1", "done");
    all(session, "select max(id), min(created) from Purchase");
    all(session, "select i.product.title, sum(i.quantity) from Item i where i.order.customer.email = ?1 group by i.product.title", EMAIL);
  }

  /** For a path such as customer.email, Hibernate would join the table to itself by ctid, a column that Coterie does not have. */
  static void writes(Session session) {
    for (String text : List.of("update Purchase set total = total + 1 where customer.id in (select id from Customer where email = ?1)",
        "delete from Item where order.id in (select o.id from Purchase o where o.customer.email = ?1)")) {
      expect(session.createMutationQuery(text).setParameter(1, EMAIL).executeUpdate() > 0, text);
    }
  }

  public static void main(String[] arguments) {
    Configuration configuration = new Configuration()
        .setProperty("hibernate.connection.url", "jdbc:postgresql://" + arguments[0] + "/postgres?user=postgres&sslmode=disable&gssEncMode=disable");
    for (Class<?> entity : List.of(Customer.class, Product.class, Purchase.class, Item.class)) configuration.addAnnotatedClass(entity);
    try (SessionFactory factory = configuration.buildSessionFactory(); Session session = factory.openSession()) {
      session.beginTransaction();
      relatedObjects(session);
      pages(session);
      conditions(session);
      writes(session);
      session.getTransaction().rollback();
    }
  }
}
