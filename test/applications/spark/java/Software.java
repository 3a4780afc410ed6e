import org.apache.spark.sql.SparkSession;

/** Writes Parquet through s3a to the endpoint in its argument, aggregates it, and writes and reads the result. */
public class Software {
  public static void main(String[] arguments) {
    SparkSession spark = SparkSession.builder().master("local[2]")
        .config("spark.ui.enabled", false)
        .config("spark.driver.host", "127.0.0.1")
        .config("spark.hadoop.fs.s3a.endpoint", arguments[0])
        .config("spark.hadoop.fs.s3a.endpoint.region", "us-east-1")
        .config("spark.hadoop.fs.s3a.path.style.access", true)
        .config("spark.hadoop.fs.s3a.aws.credentials.provider", "org.apache.hadoop.fs.s3a.SimpleAWSCredentialsProvider")
        .config("spark.hadoop.fs.s3a.access.key", "any")
        .config("spark.hadoop.fs.s3a.secret.key", "any")
        .getOrCreate();
    spark.range(1_000_000).selectExpr("id", "id % 4 AS part").write().partitionBy("part").parquet("s3a://lake/numbers");
    spark.read().parquet("s3a://lake/numbers").groupBy("part").sum("id").toDF("part", "total").write().parquet("s3a://lake/totals");
    System.out.println("total " + spark.read().parquet("s3a://lake/totals").selectExpr("sum(total)").first().getLong(0));
    spark.stop();
  }
}
