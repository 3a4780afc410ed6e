// Hibernate, Liquibase and pgjdbc's DatabaseMetaData, unmodified. usage: Software JDBC_URL CHANGELOG_FOLDER
// Prints "ok SECTION" or "FAILED SECTION" for each.
import jakarta.persistence.*;
import java.math.BigDecimal;
import java.nio.file.Path;
import java.sql.*;
import java.time.Instant;
import java.util.*;
import liquibase.Contexts;
import liquibase.Liquibase;
import liquibase.database.DatabaseFactory;
import liquibase.database.jvm.JdbcConnection;
import liquibase.resource.DirectoryResourceAccessor;
import liquibase.snapshot.SnapshotControl;
import liquibase.snapshot.SnapshotGeneratorFactory;
import liquibase.structure.DatabaseObject;
import org.hibernate.SessionFactory;
import org.hibernate.cfg.Configuration;

public class Software {
  enum Genre { NOVEL, ESSAY }

  @Entity(name = "Author")
  public static class Author {
    @Id @GeneratedValue(strategy = GenerationType.IDENTITY) Long id;
    @Column(unique = true, nullable = false) String name;
    @Version int version;
    @OneToMany(mappedBy = "author", cascade = CascadeType.ALL) List<Book> books = new ArrayList<>();
  }

  @Entity(name = "Book")
  @Table(indexes = @Index(name = "book_title", columnList = "title"))
  public static class Book {
    @Id @GeneratedValue Long id;
    String title;
    BigDecimal price;
    Instant printed = Instant.now();
    UUID code = UUID.randomUUID();
    @Enumerated(EnumType.STRING) Genre genre = Genre.NOVEL;
    @ManyToOne(optional = false) Author author;
  }

  static String url;

  static void expect(Object got, String wanted) {
    if (!String.valueOf(got).equals(wanted)) throw new AssertionError(got + " instead of " + wanted);
  }

  /** The named columns of each row, joined by colons. */
  static List<String> rows(ResultSet result, String... columns) throws SQLException {
    List<String> out = new ArrayList<>();
    while (result.next()) {
      StringJoiner row = new StringJoiner(":");
      for (String column : columns) row.add(result.getString(column));
      out.add(row.toString());
    }
    return out;
  }

  static SessionFactory sessions(String schemaAction) {
    return new Configuration().addAnnotatedClass(Author.class).addAnnotatedClass(Book.class)
        .setProperty("hibernate.connection.url", url).setProperty("hibernate.hbm2ddl.auto", schemaAction)
        .setProperty("hibernate.hbm2ddl.halt_on_error", "true").buildSessionFactory();
  }

  static void hibernate() {
    try (SessionFactory factory = sessions("update")) {
      factory.inTransaction(session -> {
        Author author = new Author();
        author.name = "Ada";
        for (int i = 1; i <= 3; i++) {
          Book book = new Book();
          book.title = "Notes " + i;
          book.price = BigDecimal.valueOf(i * 150, 2);
          book.author = author;
          author.books.add(book);
        }
        session.persist(author);
      });
    }
    sessions("update").close();  // it must find all that it has created
    try (SessionFactory factory = sessions("validate")) {
      factory.inTransaction(session -> session.find(Author.class, 1L, LockModeType.PESSIMISTIC_WRITE).name = "Lovelace");
      factory.inTransaction(session -> {
        Author author = session.createQuery("from Author a join fetch a.books", Author.class).getSingleResult();
        expect(author.name + author.version + author.books.size(), "Lovelace13");
        expect(session.createQuery("select sum(price) from Book", BigDecimal.class).getSingleResult(), "9.00");
        expect(session.createQuery("select title from Book order by price desc", String.class)
            .setFirstResult(1).setMaxResults(1).getResultList(), "[Notes 2]");
        session.remove(author);
      });
      factory.inTransaction(session -> expect(session.createQuery("from Book", Book.class).getResultCount(), "0"));
    }
  }

  static void liquibase(String folder) throws Exception {
    try (Connection connection = DriverManager.getConnection(url + "&currentSchema=league")) {
      connection.createStatement().execute("CREATE SCHEMA league");
      var database = DatabaseFactory.getInstance().findCorrectDatabaseImplementation(new JdbcConnection(connection));
      var changes = new Liquibase("changelog.yaml", new DirectoryResourceAccessor(Path.of(folder)), database);
      changes.update(new Contexts());
      changes.update(new Contexts());
      expect(rows(connection.createStatement().executeQuery("SELECT * FROM leaders"), "name"), "[Reds]");
      var snapshot = SnapshotGeneratorFactory.getInstance()
          .createSnapshot(database.getDefaultSchema(), database, new SnapshotControl(database));
      expect(names(snapshot.get(liquibase.structure.core.ForeignKey.class)), "[player_team]");
      expect(names(snapshot.get(liquibase.structure.core.UniqueConstraint.class)), "[team_name_key]");
      expect(names(snapshot.get(liquibase.structure.core.Sequence.class)), "[shirt]");
      expect(names(snapshot.get(liquibase.structure.core.View.class)), "[leaders]");
      changes.rollback(1, "");
      expect(rows(connection.createStatement().executeQuery("SELECT id FROM databasechangelog ORDER BY orderexecuted"), "id"),
             "[tables, rows]");
      changes.dropAll();
      expect(rows(connection.getMetaData().getTables(null, "league", "%a%er%", null), "TABLE_NAME"), "[]");
    }
  }

  static List<String> names(Set<? extends DatabaseObject> objects) {
    return objects.stream().map(DatabaseObject::getName).sorted().toList();
  }

  static void metadata() throws SQLException {
    try (Connection connection = DriverManager.getConnection(url)) {
      connection.createStatement().execute("""
          CREATE SCHEMA m; CREATE TYPE m.size AS ENUM ('s', 'l');
          CREATE TABLE m.parent (a int, b text, size m.size, sizes m.size[], PRIMARY KEY (b, a));
          CREATE TABLE m.child (id serial PRIMARY KEY, a int, b text, CONSTRAINT up FOREIGN KEY (b, a) REFERENCES m.parent);
          CREATE INDEX two ON m.child (a DESC, lower(b)); COMMENT ON TABLE m.child IS 'small';
          CREATE FUNCTION m.f(n int, OUT half int) LANGUAGE sql AS 'SELECT n / 2'""");
      DatabaseMetaData meta = connection.getMetaData();
      expect(List.of(meta.getSQLKeywords().split(",")).contains("ilike"), "true");
      expect(meta.getMaxColumnNameLength() + " " + meta.getMaxColumnsInIndex(), "63 32");
      expect(rows(meta.getSchemas(null, "m"), "TABLE_SCHEM"), "[m]");
      expect(rows(meta.getCatalogs(), "TABLE_CAT").contains("postgres"), "true");
      expect(rows(meta.getTables(null, "m", "%", new String[] {"TABLE"}), "TABLE_NAME", "REMARKS"), "[child:small, parent:null]");
      expect(rows(meta.getColumns(null, "m", "parent", "%"), "COLUMN_NAME", "DATA_TYPE"), "[a:4, b:12, size:12, sizes:2003]");
      expect(rows(meta.getPrimaryKeys(null, "m", "parent"), "COLUMN_NAME", "KEY_SEQ").stream().sorted().toList(), "[a:2, b:1]");
      expect(rows(meta.getImportedKeys(null, "m", "child"), "FKCOLUMN_NAME", "PK_NAME"), "[b:parent_pkey, a:parent_pkey]");
      expect(rows(meta.getExportedKeys(null, "m", "parent"), "FK_NAME"), "[up, up]");
      expect(rows(meta.getCrossReference(null, "m", "parent", null, "m", "child"), "KEY_SEQ"), "[1, 2]");
      expect(rows(meta.getIndexInfo(null, "m", "child", false, false), "COLUMN_NAME", "ASC_OR_DESC"), "[id:A, a:D, lower(b):A]");
      expect(rows(meta.getBestRowIdentifier(null, "m", "child", 0, false), "COLUMN_NAME"), "[id]");
      expect(rows(meta.getFunctions(null, "m", "%"), "FUNCTION_NAME", "FUNCTION_TYPE"), "[f:1]");
      expect(rows(meta.getFunctionColumns(null, "m", "f", "%"), "COLUMN_NAME").containsAll(List.of("n", "half")), "true");
      expect(rows(meta.getProcedures(null, "m", "%"), "PROCEDURE_NAME"), "[]");
      expect(rows(meta.getUDTs(null, "m", "%", null), "TYPE_NAME").stream().sorted().toList(), "[child, parent]");
      expect(rows(meta.getTablePrivileges(null, "m", "child"), "GRANTEE", "PRIVILEGE").contains("app:SELECT"), "true");
      expect(rows(meta.getColumnPrivileges(null, "m", "child", "id"), "PRIVILEGE").contains("UPDATE"), "true");
      expect(rows(meta.getTypeInfo(), "TYPE_NAME", "DATA_TYPE").containsAll(List.of("int4:4", "_int4:2003")), "true");
      expect(connection.createStatement().executeQuery("SELECT id FROM m.child").getMetaData().isAutoIncrement(1), "true");
    }
  }

  interface Section { void run() throws Exception; }

  static void run(String name, Section section) {
    try {
      section.run();
      System.out.println("ok " + name);
    } catch (Exception | AssertionError error) {
      System.out.println("FAILED " + name);
      error.printStackTrace();
    }
  }

  public static void main(String[] arguments) {
    url = arguments[0];
    System.setProperty("liquibase.analytics.enabled", "false");
    run("metadata", Software::metadata);
    run("hibernate", Software::hibernate);
    run("liquibase", () -> liquibase(arguments[1]));
  }
}
