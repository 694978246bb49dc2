import java.util.LinkedHashSet;
import java.util.Set;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.exceptions.JedisException;

/** The writer for Jedis; see writers.mjs. */
public class Write {
  public static void main(String[] ports) throws InterruptedException {
    Set<String> sentinels = new LinkedHashSet<>();
    for (String port : ports) sentinels.add("127.0.0.1:" + port);
    JedisSentinelPool pool = new JedisSentinelPool("mymaster", sentinels);
    for (int number = 0; ; number++) {
      try (Jedis jedis = pool.getResource()) {
        jedis.set("jedis:" + number, Integer.toString(number));
        System.out.println(number);
      } catch (JedisException error) {
        System.err.println(error);
      }
      Thread.sleep(50);
    }
  }
}
